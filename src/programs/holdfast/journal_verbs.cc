// Verbs on a data directory. They need no service; inspect, verify and backup work beside one.
// Without a directory, backup asks the service.
#include <algorithm>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/connect/service.h"
#include "common/base/errors.h"
#include "common/base/time_text.h"
#include "common/storage/posix_file_system.h"
#include "programs/holdfast/backup_download.h"
#include "programs/holdfast/cluster_tools.h"
#include "programs/holdfast/journal_rows.h"
#include "programs/holdfast/verbs.h"
#include "service/codec/batch_codec.h"
#include "service/journal/backup.h"
#include "service/journal/inspect.h"
#include "service/journal/layout.h"
#include "service/server/disk_space.h"

namespace holdfast::cli {
namespace {

// Puts the fragments of a batch together. Entries that are missing void what was begun.
class BatchReader {
 public:
  struct Read {
    bool complete = false;
    std::optional<core::Batch> batch;  // nothing: it does not decode, `problem` says why
    std::string problem;
  };

  Read Feed(const journal::Entry& entry) {
    if (entry.fragment == 0) {
      bytes_.clear();
    } else if (entry.index != last_index_ + 1) {
      broken_ = true;
    }
    broken_ = broken_ && entry.fragment != 0;
    last_index_ = entry.index;
    bytes_ += entry.payload;
    if (entry.fragment + 1 < entry.fragments) {
      return {};
    }
    if (broken_) {
      return {.complete = true, .batch = {}, .problem = "a fragment of the batch is missing"};
    }
    auto decoded = codec::DecodeBatch(bytes_);
    if (!decoded.ok()) {
      return {.complete = true, .batch = {}, .problem = decoded.error().message};
    }
    return {.complete = true, .batch = std::move(decoded->batch), .problem = {}};
  }

 private:
  std::string bytes_;
  std::uint64_t last_index_ = 0;
  bool broken_ = false;
};

struct InspectOptions {
  std::string directory;
  std::optional<std::uint64_t> from;
  std::optional<std::uint64_t> to;
};

void PrintBatch(Format format, const journal::WalkedEntry& place, const BatchReader::Read& read) {
  Object row = {{"index", place.entry.index},
                {"wall", read.batch.has_value() ? FormatRfc3339(read.batch->wall) : ""},
                {"epoch", place.entry.epoch},
                {"state_time_ms", ToMillis(place.entry.time.time_since_epoch())},
                {"file", place.file},
                {"offset", place.offset},
                {"fragments", place.entry.fragments},
                {"error", read.problem}};
  std::vector<Object> commands;
  if (read.batch.has_value()) {
    for (const core::Command& command : read.batch->commands) {
      commands.push_back(CommandRow(command));
    }
  }
  if (format == Format::kJson) {
    row.push_back({"commands", std::move(commands)});
    PrintLine(format, row);
    return;
  }
  std::string text = ToLine(row) + "\n";
  for (const Object& command : commands) {
    text += "    " + ToLine(command) + "\n";
  }
  PrintRaw(text);
}

int Inspect(const Invocation& invocation, const InspectOptions& options) {
  storage::PosixFileSystem files;
  BatchReader reader;
  const auto report =
      journal::InspectDirectory(files, options.directory, [&](const journal::WalkedEntry& place) {
        const BatchReader::Read read = reader.Feed(place.entry);
        const std::uint64_t index = place.entry.index;
        if (read.complete && index >= options.from.value_or(0) &&
            index <= options.to.value_or(UINT64_MAX)) {
          PrintBatch(invocation.format, place, read);
        }
      });
  if (!report.ok()) {
    return Refuse(invocation, report.error());
  }
  if (invocation.format == Format::kJson) {
    PrintLine(Format::kJson, {{"summary", ReportOf(*report)}});
  } else {
    PrintRaw("\n");
    Print(Format::kText, ReportOf(*report));
  }
  return kDone;
}

int Verify(const Invocation& invocation, const std::string& directory) {
  storage::PosixFileSystem files;
  BatchReader reader;
  std::vector<Object> undecodable;
  const auto report =
      journal::InspectDirectory(files, directory, [&](const journal::WalkedEntry& place) {
        const BatchReader::Read read = reader.Feed(place.entry);
        if (!read.problem.empty()) {
          undecodable.push_back({{"index", place.entry.index},
                                 {"file", place.file},
                                 {"offset", place.offset},
                                 {"reason", read.problem}});
        }
      });
  if (!report.ok()) {
    return Refuse(invocation, report.error());
  }
  const bool sound = report->Sound() && undecodable.empty();
  Object answer = ReportOf(*report);
  answer.front() = {"sound", sound};
  answer.push_back({"undecodable", std::move(undecodable)});
  Print(invocation.format, answer);
  return sound ? kDone : kDamaged;
}

void AddInspectAndVerify(CommandLine& line) {
  line.DescribeGroup("journal", kDirectoryChapter,
                     "Inspect or verify a server's journal (write-ahead log).");
  auto options = std::make_shared<InspectOptions>();
  line.Local("journal inspect", "",
             "Print the batches and commands in a journal, then a summary. It changes nothing, and "
             "works on a damaged directory and while the server is running. Request, lease and "
             "session IDs appear only as fingerprints.")
      .Path(kDirectoryNames, options->directory, "Data directory of the server")
      .Required()
      .Number("--from", options->from, "First log position to print")
      .Number("--to", options->to, "Last log position to print")
      .Example("holdfast journal inspect data --from 100 --to 200")
      .Exits({})
      .Run([options](const Invocation& invocation) { return Inspect(invocation, *options); });

  auto directory = std::make_shared<std::string>();
  line.Local("journal verify", "",
             "Check the integrity of a journal and its snapshots. It verifies checksums, order and "
             "the hash chain, that each batch decodes, and that the directory is the original and "
             "not a copy. An incomplete write at the very end is not damage: it was never "
             "acknowledged, and the next start removes it.")
      .Path(kDirectoryNames, *directory, "Data directory of the server")
      .Required()
      .Example("holdfast journal verify data")
      .Exits({kDamaged})
      .Run([directory](const Invocation& invocation) { return Verify(invocation, *directory); });
}

struct CopyOptions {
  std::string from;
  std::string to;
  ClusterOptions cluster;
};

bool HasFlag(const Invocation& invocation, std::string_view flag) {
  return std::ranges::any_of(invocation.words, [&](std::string_view word) {
    return word.substr(0, word.find('=')) == flag;
  });
}

Result<journal::BackupSummary> TakeBackup(const Invocation& invocation,
                                          const CopyOptions& options) {
  const bool has_directory = !options.from.empty();
  if (options.to.empty() ||
      (has_directory ? HasFlag(invocation, "--endpoints") || HasFlag(invocation, "--profile")
                     : options.cluster.given())) {
    return InvalidArgument(
        "FILE", "FILE [--endpoints|--profile], or DIR FILE [--config|--etcd]",
        "give either a FILE to download a backup, or a DIR and a FILE to back up a data directory");
  }
  if (!has_directory) {
    return DownloadBackup(invocation.connection, options.to);
  }
  storage::PosixFileSystem files;
  const bool of_node = files.Exists(journal::PathIn(options.from, journal::kLogIdName));
  if (of_node && !options.cluster.given()) {
    return InvalidArgument(
        "--etcd", "HOST:PORT,... or --config with the node's file",
        options.from +
            " belongs to a replicated node, whose log is in etcd: pass --etcd or --config");
  }
  constexpr std::uint64_t kReserveBytes = std::uint64_t{256} << 20U;
  if (!server::HasRoom(server::MeasureDisk(options.from, kReserveBytes),
                       std::filesystem::path(options.to).replace_filename("."))) {
    return DiskFullError("the server needs the rest of this disk; write the backup to another one");
  }
  return of_node ? BackupOfCluster(files, options.cluster, options.from, options.to)
                 : journal::Backup(files, options.from, options.to);
}

int Backup(const Invocation& invocation, CopyOptions options) {
  // The parser takes a single path for the first of the two.
  if (options.to.empty() && !HasFlag(invocation, "--data-dir")) {
    std::swap(options.from, options.to);
  }
  const auto summary = TakeBackup(invocation, options);
  if (!summary.ok()) {
    return Fail(invocation, summary.error());
  }
  Object answer = {{"backup", options.to}};
  const Object rest = SummaryOf(*summary);
  answer.insert(answer.end(), rest.begin(), rest.end());
  Print(invocation.format, answer);
  return kDone;
}

void AddBackup(CommandLine& line) {
  auto backup = std::make_shared<CopyOptions>();
  line.OnService("backup", kDirectoryChapter,
                 "Write a backup of a server or a cluster to one file. It includes everything that "
                 "was acknowledged before the command started. With only FILE, an administrator "
                 "downloads it from any node. With DIR, the command reads that data directory, "
                 "whether or not its server is running.")
      .Path(kDirectoryNames, backup->from, "Data directory to back up, instead of downloading")
      .Path("FILE,--to", backup->to, "Backup file to create; always required")
      .LocalIf([backup] { return !backup->from.empty() && !backup->to.empty(); })
      .Text("--etcd", backup->cluster.etcd, kEtcdHelp)
      .Path("--config", backup->cluster.config, kConfigHelp)
      .Example("holdfast backup holdfast.backup")
      .Example("holdfast backup data holdfast.backup")
      .Exits({kDamaged})
      .Run([backup](const Invocation& invocation) { return Backup(invocation, *backup); });
}

}  // namespace

void AddJournalVerbs(CommandLine& line) {
  AddInspectAndVerify(line);
  AddBackup(line);
  AddRestoreCommands(line);
}

}  // namespace holdfast::cli
