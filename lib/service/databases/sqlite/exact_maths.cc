#include "service/databases/sqlite/exact_maths.h"

#include <mpfr.h>

#include <algorithm>
#include <limits>
#include <optional>
#include <vector>

#include "service/databases/sqlite/connection.h"
#include "service/databases/sqlite/tokens.h"

namespace quorate::databases {
namespace {

using UnaryMpfr = int (*)(mpfr_ptr, mpfr_srcptr, mpfr_rnd_t);
using BinaryMpfr = int (*)(mpfr_ptr, mpfr_srcptr, mpfr_srcptr, mpfr_rnd_t);
using SqlFunctionBody = void (*)(sqlite3_context*, int, sqlite3_value**);

// MPFR keeps constants for each thread, and would leak them.
struct MpfrThreadCache {
  ~MpfrThreadCache() { mpfr_free_cache2(MPFR_FREE_LOCAL_CACHE); }
};

class MpfrDouble {
 public:
  explicit MpfrDouble(double value = 0) {
    thread_local const MpfrThreadCache cache;
    mpfr_init2(get(), std::numeric_limits<double>::digits);
    mpfr_set_d(get(), value, MPFR_RNDN);
  }
  ~MpfrDouble() { mpfr_clear(get()); }
  MpfrDouble(const MpfrDouble&) = delete;
  MpfrDouble& operator=(const MpfrDouble&) = delete;

  mpfr_ptr get() { return &number_[0]; }
  double ToDouble() { return mpfr_get_d(get(), MPFR_RNDN); }

 private:
  mpfr_t number_ = {};
};

double ComputeExactly(UnaryMpfr function, double x) {
  MpfrDouble result;
  function(result.get(), MpfrDouble(x).get(), MPFR_RNDN);
  return result.ToDouble();
}

// As in SQLite, what is no number gives NULL, and so does a result that is NaN.
std::optional<double> SqlNumberOf(sqlite3_value* value) {
  const int type = sqlite3_value_numeric_type(value);
  if (type != SQLITE_INTEGER && type != SQLITE_FLOAT) return std::nullopt;
  return sqlite3_value_double(value);
}

template <UnaryMpfr Function>
void ExactUnary(sqlite3_context* call, int /*count*/, sqlite3_value** values) {
  if (const std::optional<double> x = SqlNumberOf(values[0])) sqlite3_result_double(call, ComputeExactly(Function, *x));
}

template <UnaryMpfr Function>
void ExactLogarithm(sqlite3_context* call, int count, sqlite3_value** values) {
  if (SqlNumberOf(values[0]).value_or(0) > 0) ExactUnary<Function>(call, count, values);
}

void ExactLogarithmToBase(sqlite3_context* call, int /*count*/, sqlite3_value** values) {
  const double base = SqlNumberOf(values[0]).value_or(0);
  const double x = SqlNumberOf(values[1]).value_or(0);
  if (base > 1 && x > 0) sqlite3_result_double(call, ComputeExactly(mpfr_log, x) / ComputeExactly(mpfr_log, base));
}

template <BinaryMpfr Function>
void ExactBinary(sqlite3_context* call, int /*count*/, sqlite3_value** values) {
  const std::optional<double> x = SqlNumberOf(values[0]);
  const std::optional<double> y = SqlNumberOf(values[1]);
  if (!x.has_value() || !y.has_value()) return;
  MpfrDouble result;
  Function(result.get(), MpfrDouble(*x).get(), MpfrDouble(*y).get(), MPFR_RNDN);
  sqlite3_result_double(call, result.ToDouble());
}

struct ExactSqlFunction {
  const char* name;
  int arguments;
  SqlFunctionBody body;
};
constexpr ExactSqlFunction kExactSqlFunctions[] = {
    {"acos", 1, ExactUnary<mpfr_acos>},     {"acosh", 1, ExactUnary<mpfr_acosh>},
    {"asin", 1, ExactUnary<mpfr_asin>},     {"asinh", 1, ExactUnary<mpfr_asinh>},
    {"atan", 1, ExactUnary<mpfr_atan>},     {"atanh", 1, ExactUnary<mpfr_atanh>},
    {"atan2", 2, ExactBinary<mpfr_atan2>},  {"cos", 1, ExactUnary<mpfr_cos>},
    {"cosh", 1, ExactUnary<mpfr_cosh>},     {"exp", 1, ExactUnary<mpfr_exp>},
    {"ln", 1, ExactLogarithm<mpfr_log>},    {"log", 1, ExactLogarithm<mpfr_log10>},
    {"log", 2, ExactLogarithmToBase},       {"log10", 1, ExactLogarithm<mpfr_log10>},
    {"log2", 1, ExactLogarithm<mpfr_log2>}, {"pow", 2, ExactBinary<mpfr_pow>},
    {"power", 2, ExactBinary<mpfr_pow>},    {"sin", 1, ExactUnary<mpfr_sin>},
    {"sinh", 1, ExactUnary<mpfr_sinh>},     {"tan", 1, ExactUnary<mpfr_tan>},
    {"tanh", 1, ExactUnary<mpfr_tanh>}};

}  // namespace

absl::Status InstallExactMaths(sqlite3* db) {
  const absl::StatusOr<SqlRows> listed = QuerySqlite(db, "PRAGMA function_list");
  if (!listed.ok()) return listed.status();
  for (const ExactSqlFunction& function : kExactSqlFunctions) {
    const auto is_listed = [&](bool as_builtin) {
      return std::ranges::any_of(*listed, [&](const SqlRow& row) {
        const bool takes_as_many = row[4].integer() == function.arguments || row[4].integer() < 0;
        return (row[1].integer() != 0) == as_builtin && takes_as_many && row[0].text() == function.name;
      });
    };
    if (!is_listed(/*as_builtin=*/true) || is_listed(/*as_builtin=*/false)) continue;
    const int flags = SQLITE_UTF8 | SQLITE_DETERMINISTIC | SQLITE_INNOCUOUS;
    const int code =
        sqlite3_create_function(db, function.name, function.arguments, flags, nullptr, function.body, nullptr, nullptr);
    if (code != SQLITE_OK) return SqliteError(db);
  }
  return absl::OkStatus();
}

bool MentionsInexactMaths(const std::string& sql) {
  const std::vector<std::string> tokens = SqlTokens(sql.c_str());
  const auto is_call = [](const std::string& name, const std::string& next) {
    return next == "(" && std::ranges::any_of(kExactSqlFunctions, [&](const auto& each) { return name == each.name; });
  };
  return std::ranges::adjacent_find(tokens, is_call) != tokens.end();
}

}  // namespace quorate::databases
