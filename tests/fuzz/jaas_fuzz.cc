#include "absl/strings/str_cat.h"
#include "fuzz/fuzz.h"
#include "security/jaas.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace quorate;
  const absl::string_view text = fuzz::AsText(data, size);
  const absl::StatusOr<security::JaasSections> file = security::ParseJaasFile(text);
  fuzz::Promise(file.ok() || file.status().message().size() < 200, "the error message is 200 bytes or longer");
  const absl::StatusOr<security::LoginModule> module = security::ParseJaasValue(text);
  if (!module.ok() || text.front() == '\xEF') return 0;  // a byte order mark would be invalid inside `wrapped`
  const absl::StatusOr<security::JaasSections> wrapped = security::ParseJaasFile(absl::StrCat("S {", text, "\n};"));
  fuzz::Promise(wrapped.ok() && wrapped->at("S").size() == 1 && wrapped->at("S")[0].options == module->options,
                "a valid JAAS value parses differently inside a JAAS file");
  return 0;
}
