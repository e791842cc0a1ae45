// File: cluster/auth/node_tls.h
//
// Manages the TLS contexts of a running node's listeners: renews them on AlterConfigs, and reports when their
// certificates expire.
//
// AlterConfigs can set the location of a broker's key store or trust store. The location is kept in the metadata. If
// the affected broker receives the request itself, it first checks that the store loads, and then forwards the change
// to the controller. If another node receives the request, the broker loads the store once the change appears in its
// metadata. A broker that can't load the store at that point keeps its old certificate.
// A starting node needs its certificate to fetch the metadata, and the one in its configuration may have expired. So
// the node notes the locations in use in the file `tls-stores` of its metadata directory, and starts with those.
// Passwords and keys never enter the metadata, where they would be readable.
//
// Thread-safe. Files are read on a dedicated thread, which exists only if the node uses TLS.
#ifndef QUORATE_CLUSTER_AUTH_NODE_TLS_H_
#define QUORATE_CLUSTER_AUTH_NODE_TLS_H_

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "base/mutex.h"
#include "cluster/health/cluster_facts.h"
#include "cluster/requests/requests.h"
#include "config/keys.h"
#include "controller/admin_requests.h"
#include "quorate/node.h"

namespace quorate::node {

// Loads the stores of all listeners, and sets each TlsOptions::context. Also fails if other nodes would refuse
// this node's certificate. The error names the listener and the cause.
absl::Status LoadListenerTls(NodeOptions* options, const NodeDependencies& dependencies,
                             absl::FunctionRef<std::string()> find_metadata_dir);

class NodeTls {
 public:
  using AlterDone = requests::Done<controller::AlterConfigsResponse>;

  // Call LoadListenerTls on `options` first.
  NodeTls(const NodeOptions& options, const NodeDependencies& dependencies);
  ~NodeTls() { Stop(); }
  // Waits for any loading of key stores and trust stores to finish. A second call does nothing.
  void Stop();

  void OnImage(const MetadataImage& image);
  // Until this call, the metadata may be older than the file `tls-stores`, and doesn't replace that file's locations.
  void OnCaughtUp();
  // Passes the request on to `requests`, which must stay valid until Stop. The caller's rights are checked before any
  // file is read.
  void AlterConfigs(requests::Requests* requests, controller::AlterConfigsRequest request, const CallContext& context,
                    AlterDone done);

  // Reloads the key stores and trust stores whose files have changed. This call is needed for TLS contexts that serve
  // only outgoing connections. A context that accepts connections is reloaded automatically, by its listener. The call
  // may read files on the calling thread.
  void ReloadChangedFiles() const;
  [[nodiscard]] std::vector<http::CertificateFacts> Certificates() const;
  // Returns Certificates() as read-only broker configs, so that CheckHealth can read them remotely.
  [[nodiscard]] config::Values DescribeCertificates() const;

 private:
  struct Alteration;

  // Runs `task` on loader_, or on the calling thread after Stop.
  void RunLoad(Task task);
  [[nodiscard]] absl::Status Check(const Alteration& alteration, size_t resource) const;
  void Commit(const std::shared_ptr<Alteration>& alteration);
  void Finish(const std::shared_ptr<Alteration>& alteration, const controller::AlterConfigsResponse& committed);
  void Apply(const config::Values& locations, const std::set<std::string>& even_unchanged);
  void NoteStoresInUse();

  const NodeId self_;
  const std::shared_ptr<LogSink> log_sink_;
  const std::map<std::string, TlsOptions> listeners_;  // each listener's static options and TLS context
  FileSystem* const files_;
  const std::string directory_;  // holds `tls-stores`; empty if the node has no TLS or keeps no files

  Mutex file_mutex_;
  config::Values noted_ QUORATE_GUARDED_BY(file_mutex_);  // the content of `tls-stores`

  Mutex mutex_;
  config::Values locations_ QUORATE_GUARDED_BY(mutex_);  // the store locations in the newest metadata
  bool awaits_metadata_ QUORATE_GUARDED_BY(mutex_);
  std::unique_ptr<Executor> loader_ QUORATE_GUARDED_BY(mutex_);
};

// Parses one of the configs that DescribeCertificates returns. Returns nullopt for any other config.
std::optional<http::CertificateFacts> ParseCertificateConfig(NodeId node, absl::string_view key,
                                                             absl::string_view value);

}  // namespace quorate::node

#endif  // QUORATE_CLUSTER_AUTH_NODE_TLS_H_
