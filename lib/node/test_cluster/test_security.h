// File: node/test_cluster/test_security.h
//
// The certificates, accounts and client files of a secured TestCluster. The nodes authenticate as the super user
// "node", and clients as the super user "admin". With SASL, both users log in with the PLAIN mechanism. Unlike SCRAM,
// PLAIN works before the cluster has any metadata. Without SASL, both users authenticate with TLS certificates.
//
// Thread-safe once Open has returned.
#ifndef QUORATE_NODE_TEST_CLUSTER_TEST_SECURITY_H_
#define QUORATE_NODE_TEST_CLUSTER_TEST_SECURITY_H_

#include <string>

#include "absl/status/statusor.h"
#include "quorate/node_options.h"
#include "quorate/security.h"
#include "quorate/tls.h"

namespace quorate::node {

class TestSecurity {
 public:
  // If `directory` already has a certificate authority and an admin password, Open reuses them, so that existing client
  // files stay valid. The nodes' certificate is for loopback and `host`.
  static absl::StatusOr<TestSecurity> Open(SecurityProtocol protocol, const std::string& directory,
                                           const std::string& host);

  // Secures all listeners of the node.
  void Apply(NodeOptions* options) const;
  // Makes a user's credentials. With SASL, the caller must also create that user in the cluster.
  [[nodiscard]] absl::StatusOr<ClientSecurity> NewUser(const std::string& name) const;

  [[nodiscard]] const ClientSecurity& admin() const { return admin_; }
  [[nodiscard]] std::string client_file() const { return directory_ + "/client.properties"; }
  [[nodiscard]] std::string librdkafka_file() const { return directory_ + "/librdkafka.properties"; }

 private:
  absl::Status LoadAuthority();
  absl::Status MakeIdentities(const std::string& host);
  [[nodiscard]] absl::Status WriteClientFiles() const;

  bool has_tls_ = false;
  bool has_sasl_ = false;
  std::string directory_;
  TlsCertificate authority_;
  ListenerSecurity listener_;
  ClientSecurity admin_;
};

}  // namespace quorate::node

#endif  // QUORATE_NODE_TEST_CLUSTER_TEST_SECURITY_H_
