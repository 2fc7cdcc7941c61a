// Verbs on a data directory. They need no service; inspect, verify and backup work beside one.
// Without a directory, backup asks the service.
#include <algorithm>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "client/connect/service.h"
#include "common/base/errors.h"
#include "common/base/id.h"
#include "common/base/log.h"
#include "common/base/time_text.h"
#include "common/storage/posix_file_system.h"
#include "programs/holdfast/backup_download.h"
#include "programs/holdfast/cluster_tools.h"
#include "programs/holdfast/journal_rows.h"
#include "programs/holdfast/verbs.h"
#include "service/codec/batch_codec.h"
#include "service/core/identities/identities.h"
#include "service/engine/recovery.h"
#include "service/journal/backup.h"
#include "service/journal/inspect.h"
#include "service/journal/layout.h"
#include "service/journal/recover.h"
#include "service/replication/saved_state.h"
#include "service/server/disk_space.h"

namespace holdfast::cli {
namespace {

constexpr const char* kChapter = "Data directory";
constexpr const char* kDirectoryNames = "DIR,--data-dir";

int Refuse(const Invocation& invocation, const Error& error) {
  PrintError(invocation.format, error);
  return ExitCodeOf(error);
}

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
  line.DescribeGroup("journal", kChapter,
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

Object SummaryOf(const journal::BackupSummary& summary) {
  return {{"log_id", ToHex(summary.log_id)},
          {"snapshot_index", summary.snapshot.index},
          {"entries", summary.entries},
          {"last_index", summary.last_index},
          {"token_floor", Token(summary.token_floor)}};
}

struct CopyOptions {
  std::string from;
  std::string to;
  ClusterOptions cluster;
  std::optional<std::uint64_t> token_floor;
  BlockOptions block;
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

// Adds what the next start of the directory will leave uncovered, and whom it will admit. The
// settings come from its identity, which also has those of an earlier restore or recovery that was
// never started.
void AddRisksOf(storage::FileSystem& files, const std::string& directory,
                const Result<std::unique_ptr<core::Machine>>& state, Object& answer) {
  const auto identity = journal::LoadIdentity(files, directory);
  if (!state.ok() || !identity.ok()) {
    answer.push_back({"warning", "cannot compare the block with the policies: " +
                                     (state.ok() ? identity.error() : state.error()).message});
    return;
  }
  const auto plan = [&](const core::RecoverySettings& with) {
    return (*state)->PlanRecovery(with);
  };
  AddShortBlocks(core::FindShortBlocks(plan, {.block = identity->block,
                                              .block_for_policy = identity->block_for_policy}),
                 answer);
  AddRestoredIdentities((*state)->identities().ChangedSince(0), answer);
}

int Restore(const Invocation& invocation, const CopyOptions& options) {
  storage::PosixFileSystem files;
  Result<engine::SavedState> state = engine::StateOfBackup(files, options.from);
  if (!state.ok()) {
    return Refuse(invocation, state.error());
  }
  const std::uint64_t token = state->machine->last_token();
  if (options.token_floor.has_value() && *options.token_floor < token) {
    return Refuse(
        invocation,
        InvalidArgument("--token-floor", fmt::format("at least {}", token),
                        fmt::format("the token floor is too low: the backup already contains "
                                    "token {}, and clients may hold later ones",
                                    token)));
  }
  if (options.cluster.given()) {
    return RestoreCluster(invocation, options.cluster, *state, options.to, options.token_floor,
                          options.block);
  }
  const auto summary =
      journal::Restore(files, options.from, options.to, options.token_floor,
                       options.block.time.value_or(Duration::zero()), options.block.for_policy);
  if (!summary.ok()) {
    return Refuse(invocation, summary.error());
  }
  Object answer = {{"restored", options.to}};
  journal::BackupSummary counts = *summary;
  counts.token_floor = std::max({summary->token_floor, token, options.token_floor.value_or(0)});
  const Object rest = SummaryOf(counts);
  answer.insert(answer.end(), rest.begin(), rest.end());
  answer.push_back(
      {"next", options.token_floor.has_value()
                   ? "start the server; it grants nothing until all old leases have expired"
                   : "holdfast recover " + options.to + " --token-floor N"});
  const Object estimate = EstimateTokenFloor(*state, false);
  answer.insert(answer.end(), estimate.begin(), estimate.end());
  AddRisksOf(files, options.to, std::move(state->machine), answer);
  Print(invocation.format, answer);
  return kDone;
}

constexpr const char* kBlockHelp =
    "Minimum time for which nothing is granted. Needed if a TTL, lock-delay, Redis lock expiry or "
    "pool lease was added or lengthened after the recovered state: give the longest of them";
constexpr const char* kBlockForPolicyHelp =
    "Block the namespaces of Redis locks for the longest expiry that their policy allows, which is "
    "7 days by default, and not only for the longest that was in use";

void AddBackupAndRestore(CommandLine& line) {
  auto backup = std::make_shared<CopyOptions>();
  line.OnService("backup", kChapter,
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

  auto restore = std::make_shared<CopyOptions>();
  line.Local("restore", kChapter,
             "Create a data directory from a backup. The backup does not know the fencing tokens "
             "that were granted after it was taken. Set --token-floor to at least the highest "
             "token that any client may have seen. Without it, the server refuses the directory "
             "until you run `holdfast recover`.")
      .Path("FILE,--from", restore->from, "Backup file to restore")
      .Required()
      .Path(kDirectoryNames, restore->to, "Data directory to create; it must be new or empty")
      .Required()
      .Number("--token-floor", restore->token_floor,
              "All new fencing tokens will be higher than this number")
      .Text("--etcd", restore->cluster.etcd, kEtcdHelp)
      .Path("--config", restore->cluster.config, kConfigHelp)
      .Time("--block", restore->block.time, kBlockHelp)
      .Flag("--block-for-policy", restore->block.for_policy, kBlockForPolicyHelp)
      .Example("holdfast restore holdfast.backup data --token-floor 1000000")
      .Exits({kDamaged})
      .Run([restore](const Invocation& invocation) { return Restore(invocation, *restore); });
}

struct RecoverOptions {
  std::string directory;
  std::optional<std::uint64_t> token_floor;
  bool accept_damage = false;
  ClusterOptions cluster;
  BlockOptions block;
};

// Replays a recovered directory as its server will, but changes nothing in it.
Result<std::unique_ptr<core::Machine>> ReplayDirectory(storage::FileSystem& files,
                                                       const std::string& directory,
                                                       std::uint64_t snapshot_index) {
  journal::SnapshotStore store(files, directory);
  Result<engine::LoadedState> state = engine::LoadState(store, snapshot_index);
  if (!state.ok()) {
    return state.error();
  }
  engine::Replayer replayer(*state->machine);
  Status fed;
  const auto walk = journal::WalkLog(files, directory, {}, [&](const journal::WalkedEntry& place) {
    if (fed.ok() && place.entry.index > snapshot_index) {
      fed = replayer.Feed(place.entry);
    }
  });
  if (!walk.ok() || !fed.ok()) {
    return walk.ok() ? fed.error() : walk.error();
  }
  return std::move(state->machine);
}

int Recover(const Invocation& invocation, const RecoverOptions& options) {
  if (options.cluster.given()) {
    return RecoverCluster(invocation, options.cluster,
                          {.directory = options.directory,
                           .token_floor = options.token_floor.value_or(0),
                           .accept_damage = options.accept_damage,
                           .block = options.block});
  }
  if (options.directory.empty()) {
    return Refuse(invocation, InvalidArgument("DIR", "a data directory, or --etcd",
                                              "give a data directory to recover, or --etcd"));
  }
  if (!options.token_floor.has_value()) {
    return Refuse(invocation, InvalidArgument("--token-floor",
                                              "at least the highest token that any client has seen",
                                              "recovering a data directory needs --token-floor"));
  }
  storage::PosixFileSystem files;
  const auto report = journal::Recover(files, options.directory,
                                       {.token_floor = *options.token_floor,
                                        .block = options.block.time.value_or(Duration::zero()),
                                        .block_for_policy = options.block.for_policy,
                                        .accept_damage = options.accept_damage});
  if (!report.ok()) {
    return Refuse(invocation, report.error());
  }
  std::vector<Object> aside;
  for (const std::string& file : report->put_aside) {
    aside.push_back({{"file", file}});
  }
  Object answer = {
      {"recovered", options.directory},
      {"token_floor", Token(*options.token_floor)},
      {"snapshot_index", report->snapshot_index},
      {"last_index", report->last_index},
      {"entries_dropped", report->entries_dropped},
      {"put_aside", std::move(aside)},
      {"next", "start the server; it grants nothing until all old leases have expired"}};
  AddRisksOf(files, options.directory,
             ReplayDirectory(files, options.directory, report->snapshot_index), answer);
  Print(invocation.format, answer);
  return kDone;
}

void AddRecover(CommandLine& line) {
  auto options = std::make_shared<RecoverOptions>();
  line.Local(
          "recover", kChapter,
          "Recover a data directory that the server refuses to open. Use it for a directory that "
          "was copied back, restored without a token floor, or damaged. Set --token-floor to at "
          "least the highest fencing token that any client has seen. After the next start, the "
          "server grants nothing until the longest possible lease has expired, and then only "
          "tokens above the floor. With --etcd, the command starts a new log for a replicated "
          "cluster that has lost the disks of all nodes, or whose etcd was restored. Stop all "
          "nodes first. DIR is then a node's data directory with the state to continue from. "
          "On a machine that runs its own etcd, pass its --config and a token floor: the machine "
          "becomes the first member of a new cluster, which the others join.")
      .Path(kDirectoryNames, options->directory, "Data directory to recover")
      .Number("--token-floor", options->token_floor,
              "All new fencing tokens will be higher than this number; required unless etcd has "
              "kept a token floor")
      .Text("--etcd", options->cluster.etcd, kEtcdHelp)
      .Path("--config", options->cluster.config, kConfigHelp)
      .Time("--block", options->block.time, kBlockHelp)
      .Flag("--block-for-policy", options->block.for_policy, kBlockForPolicyHelp)
      .Flag("--accept-damage", options->accept_damage,
            "Keep the intact data before the damage, and move damaged files aside. With --etcd, "
            "accept a directory that ends before the log in etcd begins")
      .Example("holdfast recover data --token-floor 1000000")
      .Example("holdfast recover --etcd e0:2379,e1:2379,e2:2379 --block 1h")
      .Exits({kDamaged})
      .Run([options](const Invocation& invocation) { return Recover(invocation, *options); });
}

}  // namespace

void AddJournalVerbs(CommandLine& line) {
  AddInspectAndVerify(line);
  AddBackupAndRestore(line);
  AddRecover(line);
}

}  // namespace holdfast::cli
