// The subcommand `holdfast audit merge`. A node does not see the batches that are applied while it
// is down, so only the audit logs of all nodes together are complete.
#include <algorithm>
#include <array>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <fcntl.h>
#include <nlohmann/json.hpp>
#include <sys/stat.h>
#include <zlib.h>

#include "client/connect/service.h"
#include "common/base/file_descriptor.h"
#include "common/base/status_macros.h"
#include "common/net/descriptors.h"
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

// Every file stays open from the start, because a server may rename, compress or delete it.
struct AuditInput {
  std::string path;
  FileDescriptor file;
  std::optional<off_t> size;  // A pipe has none, and can be read only once.
  std::optional<std::uint64_t> first_index;
  std::uint64_t lowest_index = 0;
};

using LineSink = std::function<void(std::optional<std::uint64_t>, std::string, std::string&&)>;

Result<AuditInput> OpenInput(const std::string& path) {
  AuditInput input{path, FileDescriptor(open(path.c_str(), O_RDONLY | O_CLOEXEC)), {}, {}};
  if (!input.file.ok() && errno == ENOENT) {
    input.file = FileDescriptor(open((path + ".gz").c_str(), O_RDONLY | O_CLOEXEC));
  }
  struct stat info {};
  if (fstat(input.file.get(), &info) != 0) {
    return InvalidArgument("FILE", "a file that can be read", "cannot read " + path);
  }
  input.size = S_ISREG(info.st_mode) ? std::optional(info.st_size) : std::nullopt;
  return input;
}

bool ReadLine(gzFile file, std::string& line) {
  line.clear();
  std::array<char, 4096> piece;  // NOLINT(cppcoreguidelines-pro-type-member-init): gzgets fills it
  for (z_off_t at = gztell(file);
       !line.ends_with('\n') && gzgets(file, piece.data(), piece.size()) != nullptr;
       at = gztell(file)) {
    line.append(piece.data(), static_cast<std::size_t>(gztell(file) - at));
  }
  return !line.empty();
}

// Passes on the index, time and text of each line. A server may be appending to an uncompressed
// file, so that is read only as far as it was written at the start.
Status ReadLines(const AuditInput& input, bool reports_cuts, const LineSink& sink) {
  lseek(input.file.get(), 0, SEEK_SET);
  const std::unique_ptr<gzFile_s, decltype(&gzclose)> file(gzdopen(dup(input.file.get()), "rb"),
                                                           gzclose);
  const auto invalid = [&](std::size_t number) {
    return InvalidArgument(
        "FILE", "an audit log",
        input.path + ":" + std::to_string(number) + " is not a valid audit log line");
  };
  const auto has_more = [&] {
    return !input.size.has_value() || gzdirect(file.get()) == 0 || gztell(file.get()) < *input.size;
  };
  std::size_t number = 1;
  std::size_t cut_line = 0;  // After a crash or on a full disk, a gap line follows such a line.
  for (std::string line; file != nullptr && has_more() && ReadLine(file.get(), line); ++number) {
    const bool is_ended = line.ends_with('\n');
    line.erase(line.find_last_not_of("\r\n") + 1);
    // A power cut can leave zeros in place of any unsynced block, and not only of the last one.
    const bool has_hole = line.contains('\0') && (line.front() == '{' || line.front() == '\0');
    const Json json = Json::parse(line, nullptr, /*allow_exceptions=*/false);
    if (has_hole || (json.is_discarded() && line.starts_with('{'))) {
      cut_line = is_ended && !has_hole ? number : 0;
      if (reports_cuts) {
        PrintNotice(input.path + ":" + std::to_string(number) +
                    " is not complete, and is left out");
      }
    } else if (!line.empty()) {
      if (!json.is_object() || !json.contains("time") || !json["time"].is_string()) {
        return invalid(number);
      }
      if (const std::size_t cut = std::exchange(cut_line, 0);
          cut != 0 && !json.contains("dropped")) {
        return invalid(cut);
      }
      const bool has_index = json.contains("index") && json["index"].is_number_unsigned();
      sink(has_index ? std::optional(json["index"].get<std::uint64_t>()) : std::nullopt,
           json["time"].get<std::string>(), std::move(line));
    }
  }
  int code = Z_OK;
  gzerror(file.get(), &code);
  return file != nullptr && code == Z_OK && cut_line == 0
             ? Status()
             : invalid(cut_line == 0 ? number : cut_line);
}

Result<std::vector<AuditInput>> SurveyInputs(const std::vector<std::string>& paths) {
  net::RaiseDescriptorLimit();
  std::vector<AuditInput> inputs(paths.size());
  // Opening a pipe can block, so the pipes come last.
  for (const bool is_pipe : {false, true}) {
    for (std::size_t i = 0; i < paths.size(); ++i) {
      if (std::error_code ignored;
          !inputs[i].file.ok() && std::filesystem::is_fifo(paths[i], ignored) == is_pipe) {
        HF_ASSIGN_OR_RETURN(inputs[i], OpenInput(paths[i]));
      }
    }
  }
  for (AuditInput& input : inputs) {
    const auto note = [&](std::optional<std::uint64_t> index, auto&&... /*texts*/) {
      if (index.has_value()) {
        input.lowest_index =
            input.first_index.has_value() ? std::min(input.lowest_index, *index) : *index;
        input.first_index = input.first_index.value_or(*index);
      }
    };
    HF_RETURN_IF_ERROR(input.size.has_value() ? ReadLines(input, false, note) : Status());
  }
  std::ranges::stable_sort(inputs, {}, &AuditInput::lowest_index);
  return inputs;
}

// Only files that overlap are in memory together, so years of rotated files can be merged.
Status Merge(const std::vector<std::string>& paths) {
  HF_ASSIGN_OR_RETURN(const std::vector<AuditInput> inputs, SurveyInputs(paths));
  std::map<Place, std::vector<std::string>> pending;
  const auto print_below = [&](std::uint64_t index) {
    std::set<std::string> seen;  // Each node has written the same lines about a batch.
    for (; !pending.empty() && pending.begin()->first.index < index;
         pending.erase(pending.begin())) {
      for (const std::string& line : pending.begin()->second) {
        if (seen.insert(line).second) {
          PrintRaw(line + "\n");
        }
      }
    }
  };
  for (const AuditInput& input : inputs) {
    print_below(input.lowest_index);
    Place last{input.first_index.value_or(0), {}};
    HF_RETURN_IF_ERROR(
        ReadLines(input, true, [&](auto index, std::string time, std::string&& line) {
          // A clock that was set back must not move a gap before the lines that precede it.
          last = index.has_value() ? Place{*index, std::move(time)}
                                   : std::max(last, Place{last.index, std::move(time)});
          pending[last].push_back(std::move(line));
        }));
  }
  print_below(UINT64_MAX);
  return {};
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
      .Paths("FILE", *files, "Audit logs to merge, which may be compressed with gzip")
      .Required()
      .Example("holdfast audit merge n0/audit.log* n1/audit.log* n2/audit.log*")
      .Exits({})
      .Run([files](const Invocation& invocation) {
        const Status merged = Merge(*files);
        return merged.ok() ? static_cast<int>(kDone) : Fail(invocation, merged.error());
      });
}

}  // namespace holdfast::cli
