// Checks the table of a node's requests against the protobuf files and the levels of quorate.version.
#include <set>
#include <string>

#include "absl/strings/str_cat.h"
#include "cluster/requests/kafka_codec.h"
#include "cluster/requests/request_table.h"
#include "quorate/v1/admin.pb.h"
#include "quorate/v1/broker.pb.h"
#include "support/catch.h"

namespace quorate::requests {
namespace {

TEST_CASE("Each declared RPC method has one table row, which can be found by name and by request type") {
  std::set<std::string> served;
  const RequestTable& table = RequestTable::OfNode();
  for (const auto& row : table.rows()) {
    CAPTURE(row->method);
    if (row->kafka == nullptr) CHECK(served.insert(row->method).second);
    CHECK(table.FindMethod(row->method) == row.get());
    CHECK(table.Find(row->tag) == row.get());
  }
  for (const ImageRow& row : table.image_rows()) CHECK(served.insert(std::string(row.method)).second);

  std::set<std::string> declared;
  for (const auto* file :
       {v1::CreateTopicsRequest::descriptor()->file(), v1::RegisterBrokerRequest::descriptor()->file()}) {
    for (int s = 0; s < file->service_count(); ++s) {
      const auto* service = file->service(s);
      for (int m = 0; m < service->method_count(); ++m) {
        declared.insert(absl::StrCat("/", service->full_name(), "/", service->method(m)->name()));
      }
    }
  }
  CHECK(served == declared);
}

TEST_CASE("admin.proto is frozen") {
  const auto* const file = v1::CreateTopicsRequest::descriptor()->file();
  CHECK(file->service_count() == 1);
  CHECK(file->service(0)->method_count() == 20);
}

TEST_CASE("A request that travels as Kafka's bytes has a level at which every node knows it") {
  std::set<std::string> wrong;
  for (const auto& row : RequestTable::OfNode().rows()) {
    if (row->kafka == nullptr) continue;
    const int16_t level = row->Level(row->kafka->NewRequest().get());
    if (level < kQuorateVersionMin || level > kQuorateVersionMax) wrong.insert(row->method);
    if (!wire::ApiOf(row->kafka->key()).Serves(row->kafka->version())) wrong.insert(row->method);
  }
  CHECK(wrong == std::set<std::string>());
}

}  // namespace
}  // namespace quorate::requests
