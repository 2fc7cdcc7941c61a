#include "service/restore/backup_survey.h"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <map>
#include <optional>
#include <utility>

#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/errors.h"
#include "common/base/status_macros.h"
#include "common/storage/posix_file_system.h"
#include "service/core/domains/domains.h"
#include "service/journal/chunk_file.h"
#include "service/journal/layout.h"
#include "service/journal/log_id.h"

namespace holdfast::restore {
namespace {

struct Candidate {
  std::string path;
  journal::BackupOutline outline;
};
using Candidates = std::vector<Candidate>;

bool IsSamePath(const std::string& a, const std::string& b) {
  std::error_code ignored;
  return std::filesystem::equivalent(a, b, ignored);
}

// A backup beside the chosen one can add administrators, so a stranger's file in /tmp must not
// count.
bool MayBePlanted(const struct stat& folder, const struct stat& file) {
  return (folder.st_mode & S_IWOTH) != 0 && file.st_uid != 0 && file.st_uid != geteuid();
}

// The file may be another program's lock file, for whose lock storage::File would wait.
bool BeginsLikeBackup(const std::string& path) {
  std::string start(journal::kBackupMagic.size(), '\0');
  return std::ifstream(path).read(start.data(), std::ssize(start)) &&
         start == journal::kBackupMagic;
}

bool HasService(const Candidates& candidates, const Id128& log_id) {
  return std::ranges::any_of(candidates, [&](const Candidate& each) {
    return journal::IsSameService(each.outline.log_id, log_id);
  });
}

// Returns the ID of a log of the only service that the candidates belong to.
Result<Id128> FindOnlyService(const Candidates& candidates, const std::string& advice) {
  std::map<std::string, std::string> examples;
  for (const Candidate& each : candidates) {
    examples.emplace(journal::ServiceTagOf(each.outline.log_id), each.path);
  }
  if (examples.size() > 1) {
    return InvalidArgument(
        "SOURCE", "the backups of one service",
        fmt::format("there are backups of different logs, such as {} and {}: {}",
                    examples.begin()->second, examples.rbegin()->second, advice));
  }
  return candidates.empty() ? Id128{} : candidates.front().outline.log_id;
}

class Survey {
 public:
  // Returns the backups in a folder, with those that may reach furthest first.
  Result<Candidates> List(const std::string& folder) {
    HF_ASSIGN_OR_RETURN(const std::vector<std::string> names, files_.List(folder));
    struct stat of_folder {};
    stat(folder.c_str(), &of_folder);
    Candidates candidates;
    for (const std::string& name : names) {
      const std::string path = (std::filesystem::path(folder) / name).string();
      struct stat info {};
      // The hidden and temporary files are those of backups that are still being written or copied.
      if (name.starts_with('.') || name.ends_with(journal::kTemporarySuffix) ||
          name.ends_with(journal::kUnusedBackupSuffix) || stat(path.c_str(), &info) != 0 ||
          !S_ISREG(info.st_mode) || !(journal::HasBackupSuffix(name) || BeginsLikeBackup(path))) {
        continue;
      }
      if (MayBePlanted(of_folder, info)) {
        findings_.skipped.push_back(
            {path, "it belongs to another user, in a folder that anybody can write"});
      } else if (const auto outline = journal::ReadBackupOutline(files_, path); outline.ok()) {
        candidates.push_back({path, *outline});
      } else {
        HF_RETURN_IF_ERROR(SkipIfDamaged(path, outline.error()));
      }
    }
    std::ranges::stable_sort(candidates, std::greater(),
                             [](const Candidate& each) { return each.outline.last_index_max; });
    return candidates;
  }

  // The same for a folder that need not exist.
  Result<Candidates> ListIfPresent(const std::string& folder) {
    std::error_code ignored;
    return std::filesystem::is_directory(folder, ignored) ? List(folder) : Candidates();
  }

  // Verifies and replays one backup. With `is_choice`, it is chosen unless a newer one has been.
  Status Load(const std::string& path, bool is_choice) {
    HF_ASSIGN_OR_RETURN(engine::SavedState state, engine::StateOfBackup(files_, path));
    std::uint64_t& reached = reached_[{state.log_id, state.backup.token_floor}];
    reached = std::max(reached, state.backup.last_index);
    findings_.log_id = state.log_id;
    findings_.token_floor = std::max(findings_.token_floor, state.backup.token_floor);
    if (const std::string& region = state.machine->domains().region(); !region.empty()) {
      findings_.regions.insert(region);
    }
    loaded_.push_back({path, core::StateFacts::Of(*state.machine)});
    if (is_choice &&
        (!chosen_.has_value() || loaded_[*chosen_].facts.IsOlderThan(loaded_.back().facts))) {
      chosen_ = loaded_.size() - 1;
      chosen_state_ = std::move(state);
    }
    return {};
  }

  // Between two recoveries, a backup knows all that the earlier ones do, so only the last is read.
  Status LoadNewest(const Candidates& candidates, const Id128& service, bool are_choices) {
    for (const auto& [path, outline] : candidates) {
      if (!journal::IsSameService(outline.log_id, service)) {
        continue;
      }
      // The header has a checksum of its own, so its floor counts even if the rest is damaged.
      findings_.token_floor = std::max(findings_.token_floor, outline.token_floor);
      const auto reached = reached_.find({outline.log_id, outline.token_floor});
      if ((reached != reached_.end() && reached->second >= outline.last_index_max) ||
          std::ranges::any_of(loaded_,
                              [&](const Loaded& each) { return IsSamePath(each.path, path); })) {
        continue;
      }
      if (const Status loaded = Load(path, are_choices); !loaded.ok()) {
        HF_RETURN_IF_ERROR(SkipIfDamaged(path, loaded.error()));
      }
    }
    return {};
  }

  // Which of two logs that have run side by side has served the clients, only the operator knows.
  Status CheckForFork() const {
    for (const Loaded& other : loaded_) {
      if (chosen_.has_value() && loaded_[*chosen_].facts.IsOutlivedBy(other.facts, WallNow())) {
        return InvalidArgument("SOURCE", "a file",
                               fmt::format("{} follows a restore, but the log before that went on "
                                           "for longer, in {}: name the file to restore",
                                           loaded_[*chosen_].path, other.path));
      }
    }
    return {};
  }

  Status CheckChosen(const std::string& folder) const {
    if (chosen_.has_value()) {
      return {};
    }
    return findings_.skipped.empty() ? NotFoundError(folder + " contains no backup")
                                     : CorruptError(folder + " contains no intact backup; " +
                                                    findings_.skipped.front().reason);
  }

  const Id128& log_id() const { return findings_.log_id; }

  Choice Finish() && {
    Choice choice{.path = {}, .state = std::move(chosen_state_), .others = std::move(findings_)};
    const auto newest =
        std::ranges::max_element(loaded_, &core::StateFacts::IsOlderThan, &Loaded::facts);
    choice.others.newest_path = newest == loaded_.end() ? "" : newest->path;
    for (std::size_t i = 0; i < loaded_.size(); ++i) {
      if (chosen_ == i) {
        choice.path = loaded_[i].path;
      } else {
        choice.others.facts.push_back(std::move(loaded_[i].facts));
      }
    }
    return choice;
  }

 private:
  struct Loaded {
    std::string path;
    core::StateFacts facts;
  };

  // A file that is intact may know a revocation, and the operator can make it readable.
  Status SkipIfDamaged(const std::string& path, const Error& error) {
    if (error.code == ErrorCode::kPermissionDenied || error.code == ErrorCode::kUnsupported) {
      return error.WithContext(path +
                               " may be a newer backup, so make it readable or move it away");
    }
    findings_.skipped.push_back({path, error.message});
    return {};
  }

  storage::PosixFileSystem files_;
  Findings findings_;
  std::vector<Loaded> loaded_;
  std::optional<std::size_t> chosen_;  // An index of `loaded_`.
  engine::SavedState chosen_state_;
  // The last index that was read between each two recoveries. A recovery gives a cluster's log a
  // new ID, and a single server's a new floor.
  std::map<std::pair<Id128, core::Token>, std::uint64_t> reached_;
};

// Returns the service to restore from a folder that may collect the backups of several.
Result<Id128> ChooseService(Candidates candidates, const Id128& own_log,
                            const Candidates& own_backups) {
  const auto is_foreign = [&](const Candidate& each) {
    return IsZero(own_log) ? !HasService(own_backups, each.outline.log_id)
                           : !journal::IsSameService(own_log, each.outline.log_id);
  };
  if (!std::ranges::all_of(candidates, is_foreign)) {
    std::erase_if(candidates, is_foreign);
  }
  return FindOnlyService(candidates, "name a file instead of the folder");
}

// Fails if the backups of `service` are not of the service that this machine has run.
Status CheckServiceOfMachine(const Id128& service, const Id128& own_log,
                             const Candidates& own_backups) {
  if (IsZero(own_log) && !own_backups.empty() && !HasService(own_backups, service)) {
    const Candidate& other = own_backups.front();
    return journal::CheckSameService(service, other.outline.log_id, other.path);
  }
  return journal::CheckSameService(service, own_log, "this machine's data");
}

}  // namespace

Result<Choice> ChooseBackup(const std::string& source, const Remains& remains,
                            bool accept_other_log) {
  std::error_code ignored;
  const bool is_folder = std::filesystem::is_directory(source, ignored);
  const std::string folder =
      is_folder ? source : std::filesystem::absolute(source, ignored).parent_path().string();
  const bool is_own_folder = IsSamePath(folder, remains.backup_folder);
  Survey survey;
  if (!is_folder) {
    HF_RETURN_IF_ERROR(survey.Load(source, /*is_choice=*/true));
  }
  HF_ASSIGN_OR_RETURN(const Candidates beside, survey.List(folder));
  Candidates own = beside;
  if (!is_own_folder) {
    HF_ASSIGN_OR_RETURN(own, survey.ListIfPresent(remains.backup_folder));
  }
  Id128 service = survey.log_id();
  if (is_folder) {
    HF_ASSIGN_OR_RETURN(service, ChooseService(beside, remains.log_id, own));
  }
  HF_RETURN_IF_ERROR(survey.LoadNewest(beside, service, /*are_choices=*/is_folder));
  HF_RETURN_IF_ERROR(survey.CheckChosen(folder));
  if (!accept_other_log) {
    HF_RETURN_IF_ERROR(CheckServiceOfMachine(service, remains.log_id, own));
  }
  if (!is_own_folder) {
    HF_RETURN_IF_ERROR(survey.LoadNewest(own, service, /*are_choices=*/false));
  }
  if (is_folder) {
    HF_RETURN_IF_ERROR(survey.CheckForFork());
  }
  Choice choice = std::move(survey).Finish();
  // The machine's own folder proves nothing about a file that may just have been copied there.
  choice.matches_remains = IsZero(remains.log_id) ? !is_own_folder && HasService(own, service)
                                                  : journal::IsSameService(remains.log_id, service);
  return choice;
}

Result<Findings> ConsultBackups(const Remains& remains) {
  Survey survey;
  HF_ASSIGN_OR_RETURN(const Candidates candidates, survey.ListIfPresent(remains.backup_folder));
  Id128 service = remains.log_id;
  if (IsZero(service)) {
    HF_ASSIGN_OR_RETURN(service,
                        FindOnlyService(candidates, "restore one, or move the wrong ones away"));
  }
  HF_RETURN_IF_ERROR(survey.LoadNewest(candidates, service, /*are_choices=*/false));
  return std::move(survey).Finish().others;
}

}  // namespace holdfast::restore
