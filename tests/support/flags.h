// Parses the command line of a benchmark or of the simulator.
//
//   FlagParser parser("Measures something");
//   parser.Add("--trials", &trials, "how often").Range(1, 1000);
//   if (const std::optional<int> exit_code = parser.Parse(argc, argv)) return *exit_code;
//
// These classes wrap CLI11, so that only flags.cc includes that library. CLI11 is header-only, and adds 15 seconds of
// compile time to each file that includes it.
#ifndef QUORATE_TESTS_SUPPORT_FLAGS_H_
#define QUORATE_TESTS_SUPPORT_FLAGS_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

namespace CLI {
class App;
class Option;
}  // namespace CLI

namespace quorate::testing {

inline constexpr int kBadFlags = 2;  // the exit code after any mistake on the command line

class Flag {
 public:
  explicit Flag(CLI::Option* option) : option_(option) {}
  Flag Required();
  Flag WithCommas();  // accepts a comma-separated list of values
  Flag Range(int least, int most);
  Flag Range(double least, double most);
  Flag Positive();
  Flag ExistingFile();
  Flag OneOf(const std::vector<std::string>& words);
  // `find_fault` returns the error message for a value, or "" if the value is valid.
  Flag Check(const std::function<std::string(const std::string&)>& find_fault);

 private:
  CLI::Option* option_;
};

class FlagParser {
 public:
  // A bool flag takes no value, and a vector flag takes several.
  using Variable =
      std::variant<bool*, int*, int64_t*, uint16_t*, uint32_t*, uint64_t*, double*, std::string*, std::vector<int>*,
                   std::vector<int64_t>*, std::vector<uint64_t>*, std::vector<double>*, std::vector<std::string>*>;

  explicit FlagParser(const std::string& description);
  ~FlagParser();

  Flag Add(const std::string& name, Variable variable, const std::string& help = "");
  // Returns nullopt if the program should go on. After printing help or an error, returns the program's exit code.
  std::optional<int> Parse(int argc, const char* const* argv);

 private:
  std::unique_ptr<CLI::App> app_;
};

}  // namespace quorate::testing

#endif  // QUORATE_TESTS_SUPPORT_FLAGS_H_
