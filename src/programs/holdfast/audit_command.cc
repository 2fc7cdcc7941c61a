// The subcommand `holdfast audit merge`. A node does not see the batches that are applied while it
// is down, so only the audit logs of all nodes together are complete.
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include <nlohmann/json.hpp>

#include "programs/holdfast/verbs.h"

namespace holdfast::cli {
namespace {

using Json = nlohmann::json;

// Lines are sorted by their position in the replicated log, because the clocks of nodes differ. A
// line without a position stays after the line that precedes it in its own file.
struct Place {
  std::uint64_t index = 0;
  std::string time;
  auto operator<=>(const Place&) const = default;  // NOLINT(modernize-use-nullptr)
};

struct Merged {
  std::map<Place, std::vector<std::string>> lines;
  std::set<std::string> seen;
};

// Reads the lines that begin within the first `size` bytes, because a server may be appending.
Status Take(const std::string& path, std::uintmax_t size, Merged& merged) {
  std::ifstream file(path, std::ios::binary);
  if (!file) {
    return InvalidArgument("FILE", "a file that can be read", "cannot read " + path);
  }
  std::size_t number = 0;
  std::uint64_t index = 0;
  std::uintmax_t offset = 0;
  for (std::string line; offset < size && std::getline(file, line);) {
    ++number;
    offset += line.size() + 1;
    if (!line.empty() && line.back() == '\r') {
      line.pop_back();
    }
    if (line.empty() || !merged.seen.insert(line).second) {
      continue;  // Another node has written the same line about this batch.
    }
    const Json json = Json::parse(line, nullptr, /*allow_exceptions=*/false);
    if (json.is_discarded() && file.eof() && line.starts_with('{')) {
      PrintNotice(path + ":" + std::to_string(number) + " is not complete yet, and is left out");
      break;
    }
    if (!json.is_object() || !json.contains("time") || !json["time"].is_string()) {
      return InvalidArgument(
          "FILE", "an audit log",
          path + ":" + std::to_string(number) + " is not a valid audit log line");
    }
    if (json.contains("index") && json["index"].is_number_unsigned()) {
      index = json["index"].get<std::uint64_t>();
    }
    const Place place{index, json["time"].get<std::string>()};
    merged.lines[place].push_back(std::move(line));
  }
  return {};
}

int Merge(const Invocation& invocation, const std::vector<std::string>& files) {
  std::vector<std::uintmax_t> sizes;
  for (const std::string& path : files) {
    std::error_code no_size;  // A pipe then gets the largest value, and is read to its end.
    sizes.push_back(std::filesystem::file_size(path, no_size));
  }
  Merged merged;
  for (std::size_t i = 0; i < files.size(); ++i) {
    if (const Status taken = Take(files[i], sizes[i], merged); !taken.ok()) {
      PrintError(invocation.format, taken.error());
      return ExitCodeOf(taken.error());
    }
  }
  for (const auto& [place, lines] : merged.lines) {
    for (const std::string& line : lines) {
      PrintRaw(line + "\n");
    }
  }
  return kDone;
}

}  // namespace

void AddAuditCommand(CommandLine& line) {
  line.DescribeGroup("audit", "Data directory", "Work with the audit logs of servers.");
  auto files = std::make_shared<std::vector<std::string>>();
  line.Local(
          "audit merge", "Data directory",
          "Merge the audit logs of all nodes into one. The lines are in the order of the events. "
          "Events that a node missed while it was down are taken from the logs of the others. "
          "Each file is read as far as it was written at the start, without an incomplete line.")
      .Paths("FILE", *files, "Audit logs to merge")
      .Required()
      .Example("holdfast audit merge n0/audit.log n1/audit.log n2/audit.log")
      .Exits({})
      .Run([files](const Invocation& invocation) { return Merge(invocation, *files); });
}

}  // namespace holdfast::cli
