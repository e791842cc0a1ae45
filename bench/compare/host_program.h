// What quorate's hosts and the floor have in common: the flags that place a member, and the hash map of registers.
// A host runs until it is killed, or until an error ends it.
#ifndef QUORATE_BENCH_COMPARE_HOST_PROGRAM_H_
#define QUORATE_BENCH_COMPARE_HOST_PROGRAM_H_

#include <unistd.h>

#include <cstdint>
#include <cstdio>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/status/statusor.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_format.h"
#include "base/little_endian.h"
#include "host/protocol.h"
#include "support/flags.h"

namespace quorate::compare {

inline void Require(const absl::Status& status) {
  if (status.ok()) return;
  absl::FPrintF(stderr, "error: %s\n", status.message());
  ::_exit(1);
}

template <typename T>
T Required(absl::StatusOr<T> made) {
  Require(made.status());
  return *std::move(made);
}

struct HostFlags {
  void AddTo(testing::FlagParser* parser) {
    parser->Add("--id", &id, "this member, from 1 on").Required().Positive();
    parser->Add("--directory", &directory, "an existing folder for its files").Required();
    parser->Add("--client-port", &client_port, "on 127.0.0.1").Required();
    parser->Add("--peer", &peers, "127.0.0.1:PORT of each member, in the order of the ids").Required();
  }

  [[nodiscard]] Endpoint AddressOf(int member) const {
    if (member > std::ssize(peers)) Require(absl::InvalidArgumentError("--id names no --peer"));
    const std::string& peer = peers[static_cast<size_t>(member) - 1];
    const size_t colon = peer.rfind(':');
    int port = 0;
    if (!absl::SimpleAtoi(peer.substr(colon + 1), &port)) Require(absl::InvalidArgumentError(peer + " has no port"));
    return {"CONTROLLER", peer.substr(0, colon), static_cast<uint16_t>(port)};
  }

  int id = 0;
  std::string directory;
  uint16_t client_port = 0;
  std::vector<std::string> peers;
};

inline void AppendSized(absl::string_view bytes, std::string* out) {
  AppendLittleEndian(static_cast<uint32_t>(bytes.size()), out);
  out->append(bytes.data(), bytes.size());
}

using RegisterMap = absl::flat_hash_map<std::string, std::string>;

// `commands` has one or more writes, each behind its length.
inline absl::Status ApplyCommands(absl::string_view commands, RegisterMap* values) {
  for (ByteReader in(commands); !in.AtEnd();) {
    const auto command = host::ParseCommand(in.TakeString<uint32_t>(host::kRequestBytesMax));
    if (!command.has_value()) return absl::DataLossError("a command is malformed");
    (*values)[command->key].assign(command->argument.data(), command->argument.size());
  }
  return absl::OkStatus();
}

}  // namespace quorate::compare

#endif  // QUORATE_BENCH_COMPARE_HOST_PROGRAM_H_
