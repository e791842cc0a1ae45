// The calls of ProposalClient that are the same with and without a topic, and the defaults of the others.
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "quorate/blocking.h"
#include "quorate/proposal_client.h"
#include "service/client/call_errors.h"

namespace quorate {
namespace {

template <typename Result = std::string, typename Begin>
absl::StatusOr<Result> AwaitClientCall(Begin begin) {
  if (service::client_callback_depth == 0) return Await<absl::StatusOr<Result>>(std::move(begin));
  return MakeError(
      Reason::kRefused, Outcome::kNotApplied,
      "a blocking call inside a callback would wait for its own thread; use the form that takes a callback");
}

}  // namespace

absl::StatusOr<std::string> ProposalClient::Write(std::string record, const WriteOptions& options) {
  return AwaitClientCall([&](WriteDone done) { Write(std::move(record), options, std::move(done)); });
}

absl::StatusOr<std::string> ProposalClient::WriteByKey(absl::string_view key, std::string record,
                                                       const WriteOptions& options) {
  return AwaitClientCall([&](WriteDone done) { WriteByKey(key, std::move(record), options, std::move(done)); });
}

absl::StatusOr<WriteResults> ProposalClient::WriteAll(std::vector<std::string> records, const WriteOptions& options) {
  return AwaitClientCall<WriteResults>(
      [&](WriteAllDone done) { WriteAll(std::move(records), options, std::move(done)); });
}

absl::StatusOr<WriteResults> ProposalClient::WriteAllByKey(absl::string_view key, std::vector<std::string> records,
                                                           const WriteOptions& options) {
  return AwaitClientCall<WriteResults>(
      [&](WriteAllDone done) { WriteAllByKey(key, std::move(records), options, std::move(done)); });
}

void ProposalClient::Write(std::string record, const WriteOptions& options, WriteDone done) {
  WriteRecords(std::nullopt, service::OneRecord(std::move(record)), options,
               service::HeedingRefusal(service::WithOneResult(std::move(done))));
}

void ProposalClient::WriteByKey(absl::string_view key, std::string record, const WriteOptions& options,
                                WriteDone done) {
  WriteRecords(key, service::OneRecord(std::move(record)), options,
               service::HeedingRefusal(service::WithOneResult(std::move(done))));
}

void ProposalClient::WriteAll(std::vector<std::string> records, const WriteOptions& options, WriteAllDone done) {
  auto end = service::HeedingRefusal(service::WithEachResult(records.size(), std::move(done)));
  WriteRecords(std::nullopt, std::move(records), options, std::move(end));
}

void ProposalClient::WriteAllByKey(absl::string_view key, std::vector<std::string> records, const WriteOptions& options,
                                   WriteAllDone done) {
  auto end = service::HeedingRefusal(service::WithEachResult(records.size(), std::move(done)));
  WriteRecords(key, std::move(records), options, std::move(end));
}

void ProposalClient::ReadByKey(absl::string_view /*key*/, absl::string_view /*query*/, absl::Duration /*timeout*/,
                               absl::AnyInvocable<void(absl::StatusOr<ReadAnswer>) &&> done) {
  if (done) service::CallBack(done, service::KeyWithoutTopic());
}

absl::StatusOr<ProposalClient::PartitionReads> ProposalClient::ReadAllPartitions(absl::string_view query,
                                                                                 absl::Duration timeout) {
  return AwaitClientCall<PartitionReads>(
      [&](PartitionReadsDone done) { ReadAllPartitions(query, timeout, std::move(done)); });
}

void ProposalClient::ReadAllPartitions(absl::string_view /*query*/, absl::Duration /*timeout*/,
                                       PartitionReadsDone done) {
  if (!done) return;
  service::CallBack(done, MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                                    "ReadAllPartitions needs ProposalClientOptions::topic"));
}

}  // namespace quorate
