// Checks that the RPC dispatch tables (Rows and ImageRows) list exactly the methods that the protobuf files declare.
#include <set>
#include <string>

#include "absl/strings/str_cat.h"
#include "quorate/v1/admin.pb.h"
#include "quorate/v1/broker.pb.h"
#include "requests/request_table.h"
#include "support/catch.h"

namespace quorate::requests {
namespace {

TEST_CASE("Each declared RPC method has one table row, which can be found by name and by request type") {
  std::set<std::string> served;
  for (const Row& row : Rows()) {
    CAPTURE(row.method);
    CHECK(served.insert(std::string(row.method)).second);
    CHECK(FindMethod(row.method) == &row);
    CHECK(FindRow(row.tag) == &row);
  }
  for (const ImageRow& row : ImageRows()) CHECK(served.insert(std::string(row.method)).second);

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

}  // namespace
}  // namespace quorate::requests
