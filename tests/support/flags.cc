#include "support/flags.h"

#include <CLI/CLI.hpp>
#include <cmath>
#include <cstdlib>
#include <type_traits>

namespace quorate::testing {

Flag Flag::Required() { return Flag(option_->required()); }
Flag Flag::WithCommas() { return Flag(option_->delimiter(',')); }
Flag Flag::Range(int least, int most) { return Flag(option_->check(CLI::Range(least, most))); }
Flag Flag::Range(double least, double most) {
  // NaN passes every range of CLI11.
  Check([](const std::string& value) { return std::isnan(std::strtod(value.c_str(), nullptr)) ? "not a number" : ""; });
  return Flag(option_->check(CLI::Range(least, most)));
}
Flag Flag::Positive() { return Flag(option_->check(CLI::PositiveNumber)); }
Flag Flag::ExistingFile() { return Flag(option_->check(CLI::ExistingFile)); }
Flag Flag::OneOf(const std::vector<std::string>& words) { return Flag(option_->check(CLI::IsMember(words))); }
Flag Flag::Check(const std::function<std::string(const std::string&)>& find_fault) {
  return Flag(option_->check(find_fault));
}

FlagParser::FlagParser(const std::string& description) : app_(std::make_unique<CLI::App>(description)) {}
FlagParser::~FlagParser() = default;

Flag FlagParser::Add(const std::string& name, Variable variable, const std::string& help) {
  const auto add = [&](auto* value) {
    if constexpr (std::is_same_v<decltype(value), bool*>) {
      return app_->add_flag(name, *value, help);
    } else {
      return app_->add_option(name, *value, help);
    }
  };
  return Flag(std::visit(add, variable));
}

std::optional<int> FlagParser::Parse(int argc, const char* const* argv) {
  try {
    app_->parse(argc, argv);
  } catch (const CLI::ParseError& error) {
    return app_->exit(error) == 0 ? 0 : kBadFlags;
  }
  return std::nullopt;
}

}  // namespace quorate::testing
