// A client of the service.
#ifndef QUORATE_TESTS_PROCESSES_REPLICATED_KV_CLIENT_H_
#define QUORATE_TESTS_PROCESSES_REPLICATED_KV_CLIENT_H_

#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "quorate/proposal_client.h"
#include "quorate/transport.h"

namespace kv {

class Client {
 public:
  static absl::StatusOr<Client> Connect(const std::string& members);
  // Runs one request, such as "put KEY VALUE", and returns its answer.
  absl::StatusOr<std::string> Run(const std::string& request);

 private:
  Client() = default;
  absl::StatusOr<std::string> Call(const std::string& id, const char* method);

  std::vector<quorate::Voter> members_;
  std::unique_ptr<quorate::ProposalClient> proposals_;
  std::unique_ptr<quorate::RpcClient> rpc_;
};

}  // namespace kv

#endif  // QUORATE_TESTS_PROCESSES_REPLICATED_KV_CLIENT_H_
