#include "support/results.h"

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <nlohmann/json.hpp>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "quorate/version.h"
#include "support/machine.h"
#include "support/svg.h"

namespace quorate::bench {
namespace {

constexpr std::pair<const char*, double> kColumns[] = {
    {"min", 0}, {"median", 50}, {"p90", 90}, {"p99", 99}, {"max", 100}};

std::vector<size_t> ColumnWidths(const Table& table, size_t text_width) {
  std::vector<size_t> widths;
  for (const std::string& column : table.columns) widths.push_back(column.size());
  for (const auto& row : table.rows) {
    for (size_t i = 0; i < row.size() && i < widths.size(); ++i) {
      widths[i] = std::max(widths[i], row[i].ToText().size());
    }
  }
  size_t figures = 0;
  for (size_t i = 1; i < widths.size(); ++i) figures += 2 + widths[i];
  if (figures > 0 && figures + table.columns[0].size() <= text_width) {
    widths[0] = std::min(widths[0], text_width - figures);
  }
  return widths;
}

std::string TableText(const Table& table, size_t text_width) {
  const std::vector<size_t> widths = ColumnWidths(table, text_width);
  std::string text = absl::StrCat(table.caption, "\n");
  const auto add_row = [&](const auto& cell_of) {
    for (size_t i = 0; i < widths.size(); ++i) {
      std::string cell = cell_of(i);
      if (cell.size() > widths[i]) absl::StrAppend(&text, std::exchange(cell, ""), "\n");
      const std::string blanks(widths[i] - std::min(widths[i], cell.size()), ' ');
      absl::StrAppend(&text, i == 0 ? "" : "  ", i == 0 ? cell : blanks, i == 0 ? blanks : cell);
    }
    text += "\n";
  };
  add_row([&](size_t i) { return table.columns[i]; });
  for (const auto& row : table.rows) {
    add_row([&](size_t i) { return i < row.size() ? row[i].ToText() : std::string(); });
  }
  return text;
}

absl::Status WriteFile(const std::filesystem::path& path, const std::string& text) {
  std::ofstream out(path);
  out << text;
  out.flush();
  if (out.good()) return absl::OkStatus();
  return absl::InternalError(
      absl::StrCat("can't write ", path.string(), ": is there room, may this user write there?"));
}

}  // namespace

void AddSamples(Results& results, const std::string& prefix, const std::string& caption,
                const std::vector<Samples>& samples) {
  Table table{prefix, caption, {"milliseconds", "trials"}, {}};
  Chart chart{prefix, caption, "milliseconds", "share of the trials", true, false, true, {}};
  for (const auto& [column, p] : kColumns) table.columns.push_back(column);
  for (const Samples& one : samples) {
    const std::vector<double> sorted = Sorted(one.milliseconds);
    std::vector<TableCell> row = {one.name, sorted.size()};
    for (const auto& [column, p] : kColumns) {
      row.push_back(HasPercentile(sorted.size(), p) ? Percentile(sorted, p) : TableCell());
      if (!HasPercentile(sorted.size(), p)) continue;
      const std::string figure =
          absl::StrCat(prefix, ".", absl::StrReplaceAll(one.name, {{" ", "_"}}), ".", column, "_ms");
      results.figures[figure] = Percentile(sorted, p);
    }
    table.rows.push_back(std::move(row));
    chart.lines.push_back({one.name, Cdf(one)});
  }
  results.tables.push_back(std::move(table));
  results.charts.push_back(std::move(chart));
}

std::string CommandLine(int argc, const char* const* argv) {
  std::string line;
  for (int i = 0; i < argc; ++i) {
    const std::string word = argv[i];
    const bool plain = !word.empty() && word.find_first_of(" '\"\\$&|;<>()*?") == std::string::npos;
    absl::StrAppend(&line, i == 0 ? "" : " ",
                    plain ? word : absl::StrCat("'", absl::StrReplaceAll(word, {{"'", "'\\''"}}), "'"));
  }
  return line;
}

nlohmann::json ToJson(const Results& results) {
  nlohmann::json tables = nlohmann::json::array();
  for (const Table& table : results.tables) {
    nlohmann::json rows = nlohmann::json::array();
    for (const auto& row : table.rows) {
      rows.push_back(nlohmann::json::array());
      for (const TableCell& cell : row) rows.back().push_back(cell.ToJson());
    }
    tables.push_back(
        {{"name", table.name}, {"caption", table.caption}, {"columns", table.columns}, {"rows", std::move(rows)}});
  }
  nlohmann::json charts = nlohmann::json::array();
  for (const Chart& chart : results.charts) charts.push_back(ChartToJson(chart));
  return {{"benchmark", results.benchmark},
          {"title", results.title},
          {"command", results.command},
          {"when", absl::FormatTime("%Y-%m-%dT%H:%M:%SZ", absl::Now(), absl::UTCTimeZone())},
          {"version", QUORATE_VERSION_STRING},
          {"machine", DescribeMachine()},
          {"figures", results.figures},
          {"tables", std::move(tables)},
          {"charts", std::move(charts)},
          {"notes", results.notes}};
}

std::string ToText(const Results& results) {
  std::string text;
  for (const Table& table : results.tables) {
    absl::StrAppend(&text, text.empty() ? "" : "\n", TableText(table, results.text_width));
  }
  for (const std::string& note : results.notes) absl::StrAppend(&text, "note: ", note, "\n");
  return text;
}

std::string ToMarkdown(const Table& table) {
  std::string text = "|";
  for (const std::string& column : table.columns) absl::StrAppend(&text, " ", column, " |");
  text += "\n|";
  for (size_t i = 0; i < table.columns.size(); ++i) text += i == 0 ? "---|" : "---:|";
  for (const auto& row : table.rows) {
    text += "\n|";
    for (const TableCell& cell : row) absl::StrAppend(&text, " ", cell.ToText(), " |");
  }
  return text + "\n";
}

std::string PrepareOutFolder(const std::string& folder) {
  if (folder.empty()) return "";
  std::error_code error;
  std::filesystem::create_directories(folder, error);
  if (!error) {
    std::string probe = folder + "/.probe-XXXXXX";
    if (::mkdtemp(probe.data()) == nullptr) {
      error.assign(errno, std::generic_category());
    } else {
      std::filesystem::remove(probe, error);
    }
  }
  return error ? absl::StrCat("can't write into ", folder, ": ", error.message()) : "";
}

absl::Status Publish(const Results& results, const std::string& folder) {
  std::printf("%s", ToText(results).c_str());
  std::fflush(stdout);
  if (folder.empty()) return absl::OkStatus();
  std::error_code error;
  std::filesystem::create_directories(folder, error);
  const std::filesystem::path base = std::filesystem::path(folder) / results.benchmark;
  for (const Chart& chart : results.charts) {
    absl::Status status = WriteFile(absl::StrCat(base.string(), "-", chart.name, ".svg"), ChartToSvg(chart));
    if (!status.ok()) return status;
  }
  return WriteFile(absl::StrCat(base.string(), ".json"), ToJson(results).dump(1) + "\n");
}

}  // namespace quorate::bench
