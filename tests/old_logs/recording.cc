#include "tests/old_logs/recording.h"

#include <algorithm>
#include <array>
#include <filesystem>
#include <fstream>
#include <utility>

#include <zlib.h>

#include "common/base/check.h"
#include "common/base/status_macros.h"
#include "service/engine/recovery.h"
#include "service/journal/backup.h"
#include "service/journal/snapshot_store.h"

namespace holdfast::old_logs {
namespace {

constexpr const char* kInputs = "/recording";
constexpr const char* kBackup = "/recording/log.hfb";

// Returns the content of a file, which is decompressed if it has the format of gzip.
std::string ReadFile(const std::filesystem::path& path) {
  const std::unique_ptr<gzFile_s, decltype(&gzclose)> file(gzopen(path.c_str(), "rb"), gzclose);
  HF_CHECK(file != nullptr, "a file of the recording exists");
  std::string content;
  std::array<char, 65'536> buffer{};
  while (const int size = gzread(file.get(), buffer.data(), buffer.size())) {
    HF_CHECK(size > 0, "a file of the recording can be read");
    content.append(buffer.data(), static_cast<std::size_t>(size));
  }
  return content;
}

}  // namespace

std::vector<std::string> Recording::List() {
  std::vector<std::string> names;
  for (const auto& folder : std::filesystem::directory_iterator(HOLDFAST_RECORDINGS)) {
    names.push_back(folder.path().filename());
  }
  std::ranges::sort(names);
  return names;
}

Recording::Recording(const std::string& name) {
  const std::filesystem::path folder = std::filesystem::path(HOLDFAST_RECORDINGS) / name;
  for (const auto& file : std::filesystem::directory_iterator(folder)) {
    if (file.path().extension() == ".hfs") {
      snapshot_name_ = file.path().filename();
      snapshot_file_ = ReadFile(file.path());
    }
  }
  HF_CHECK(files_.CreateDirectory(kInputs).ok(), "the disk in memory works");
  WriteFile(kBackup, ReadFile(folder / "log.hfb.gz"));
  WriteFile(std::string(kInputs) + "/" + snapshot_name_, snapshot_file_);
  state_ = journal::SnapshotStore(files_, kInputs).LoadNewest().value().payload;
  HF_CHECK(!state_.empty(), "the recording has an intact snapshot");
  std::ifstream facts(folder / "facts.txt");
  for (std::string line; std::getline(facts, line);) {
    facts_.push_back(line);
  }
  HF_CHECK(!facts_.empty(), "the recording has facts");
}

void Recording::WriteFile(const std::string& path, std::string_view bytes) {
  HF_CHECK(files_.Create(path).value()->WriteAt(0, bytes).ok(), "the disk in memory works");
}

std::vector<journal::Entry> Recording::ReadEntries() {
  std::vector<journal::Entry> entries;
  const auto summary = journal::VisitBackup(
      files_, kBackup, [](std::string_view) { return Status(); },
      [&](const journal::Entry& entry) {
        entries.push_back(entry);
        return Status();
      });
  HF_CHECK(summary.ok() && summary->snapshot.index == 0, "the backup has the whole log");
  return entries;
}

Result<std::unique_ptr<core::Machine>> Recording::RecoverFromLog() {
  return Recover("/from-log", /*with_snapshot=*/false);
}

Result<std::unique_ptr<core::Machine>> Recording::RecoverFromSnapshot() {
  return Recover("/from-snapshot", /*with_snapshot=*/true);
}

Result<std::unique_ptr<core::Machine>> Recording::Recover(const std::string& directory,
                                                          bool with_snapshot) {
  // The token floor makes the directory usable. Only a server's first batch would apply it.
  HF_RETURN_IF_ERROR(journal::Restore(files_, kBackup, directory, {.token_floor = 1}));
  if (with_snapshot) {
    WriteFile(directory + "/" + snapshot_name_, snapshot_file_);
  }
  journal::FileJournalOptions options;
  options.segment_bytes = std::uint64_t{64} << 10U;
  HF_ASSIGN_OR_RETURN(engine::Recovered recovered, engine::Recover(files_, directory, options));
  HF_CHECK((recovered.snapshot.index > 0) == with_snapshot, "the recovery began where it should");
  return std::move(recovered.machine);
}

}  // namespace holdfast::old_logs
