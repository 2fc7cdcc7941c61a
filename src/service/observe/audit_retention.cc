#include "service/observe/audit_retention.h"

#include <algorithm>
#include <fstream>
#include <map>
#include <ranges>
#include <system_error>
#include <tuple>
#include <utility>

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>
#include <zlib.h>

#include "common/base/errors.h"
#include "common/base/status_macros.h"
#include "common/base/time_text.h"
#include "common/storage/posix_file_system.h"
#include "common/storage/replace_file.h"

namespace holdfast::observe {
namespace {

// A crash makes the files younger by at most this much.
constexpr Duration kSaveAgesEvery = Seconds(60);
// A higher age in the stored list is damage, and would overflow.
constexpr Duration kAgeMax = std::chrono::years(200);

using FilesByName = std::map<WallTime, std::filesystem::path>;

// The original is removed only once its replacement would survive a power cut.
Status CompressFile(const std::filesystem::path& path, const std::filesystem::path& temporary) {
  std::ifstream input(path, std::ios::binary);
  const FileDescriptor file(
      open(temporary.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600));
  gzFile output = file.ok() ? gzdopen(fcntl(file.get(), F_DUPFD_CLOEXEC, 0), "wb1") : nullptr;
  std::string piece(std::size_t{64} << 10U, '\0');
  bool ok = output != nullptr;
  while (ok && input.read(piece.data(), std::ssize(piece)).gcount() > 0) {
    ok = gzwrite(output, piece.data(), static_cast<unsigned>(input.gcount())) > 0;
  }
  if (gzclose(output) == Z_OK && ok && input.eof() && fsync(file.get()) == 0 &&
      rename(temporary.c_str(), (path.string() + ".gz").c_str()) == 0 &&
      storage::PosixFileSystem().SyncDirectory(path.parent_path()).ok() &&
      unlink(path.c_str()) == 0) {
    return {};
  }
  const Error error = ErrnoError("compress " + path.string());
  unlink(temporary.c_str());
  return error;
}

Result<FilesByName> ListRotatedFiles(const std::filesystem::path& current) {
  HF_ASSIGN_OR_RETURN(const std::vector<std::string> names,
                      storage::PosixFileSystem().List(current.parent_path()));
  const std::string prefix = current.filename().string() + ".";
  FilesByName rotated;
  for (const std::filesystem::path name : names) {
    const std::string stem = name.extension() == ".gz" ? name.stem() : name;
    if (const auto time =
            stem.starts_with(prefix) ? ParseFileTime(stem.substr(prefix.size())) : std::nullopt) {
      // After a crash, a file can exist in both forms. The uncompressed one is listed first, and is
      // compressed again.
      rotated.try_emplace(*time, current.parent_path() / name);
    }
  }
  return rotated;
}

}  // namespace

AuditRetention::AuditRetention(Clock& clock, const std::string& path, const AuditRotation& rotation)
    : clock_(clock),
      ages_path_(HiddenFileBeside(path, "ages")),
      path_(ages_path_.parent_path() / std::filesystem::path(path).filename()),
      rotation_(rotation) {
  if (std::error_code error; std::filesystem::exists(ages_path_, error) || error) {
    LoadAges();
  } else if (Scan().ok() && !files_.empty()) {
    EstimateAges();
    std::ignore = SaveAges();  // Tidy repeats it, and reports a failure.
  }
}

AuditRetention::~AuditRetention() {
  if (!files_.empty()) {
    std::ignore = SaveAges();  // A failure only keeps the files a little longer.
  }
}

Status AuditRetention::Tidy(const std::stop_token& stop) {
  HF_RETURN_IF_ERROR(Scan());
  const BootTime now = clock_.Now();
  // A full disk must not stop the deletions, so a failure here is only reported.
  const Status saved = now >= next_save_ && !files_.empty() ? SaveAges() : Status();
  Status done;
  std::uint64_t total = 0;
  for (RotatedFile& file : files_ | std::views::reverse) {
    const auto is_beyond_limits = [&] {
      return (rotation_.keep_bytes > 0 && total > rotation_.keep_bytes) ||
             (rotation_.keep_for > Duration::zero() && now - file.rotated_at > rotation_.keep_for);
    };
    if (stop.stop_requested()) {
      break;
    }
    if (!is_beyond_limits() && file.path.extension() != ".gz" && done.ok()) {
      done = CompressFile(file.path, HiddenFileBeside(path_, "tmp"));
      file.path += done.ok() ? ".gz" : "";
    }
    std::error_code error;
    const std::uintmax_t size = std::filesystem::file_size(file.path, error);
    total += error ? 0 : size;
    if (is_beyond_limits() && !std::filesystem::remove(file.path, error) && error) {
      done = IoError("cannot delete " + file.path.string() + ": " + error.message());
    }
  }
  return done.ok() ? saved : done;
}

Status AuditRetention::Scan() {
  HF_ASSIGN_OR_RETURN(FilesByName found, ListRotatedFiles(path_));
  std::vector<RotatedFile> files;
  for (const RotatedFile& known : files_) {
    if (auto entry = found.extract(known.name)) {
      files.push_back({known.name, known.rotated_at, std::move(entry.mapped())});
    }
  }
  for (auto& [name, path] : found) {
    files.push_back({name, clock_.Now(), std::move(path)});
    next_save_ = {};
  }
  files_ = std::move(files);
  return {};
}

// A file that the list does not name, or names after a damaged line, starts again at the age of 0.
void AuditRetention::LoadAges() {
  std::ifstream input(ages_path_);
  const BootTime now = clock_.Now();
  std::string text;
  for (std::int64_t age = 0; input >> text >> age && age >= 0 && age <= ToMillis(kAgeMax);) {
    if (const std::optional<WallTime> name = ParseFileTime(text)) {
      files_.push_back({*name, now - Millis(age), {}});
    }
  }
}

// Without a list, only the names tell how old the files are. They count back from the newest name,
// because the present time may be wrong. The clock only overrules a name that is in the future.
void AuditRetention::EstimateAges() {
  const WallTime newest = std::min(files_.back().name, clock_.Wall());
  for (RotatedFile& file : files_) {
    file.rotated_at -= std::clamp(newest - file.name, Duration::zero(), kAgeMax);
  }
}

Status AuditRetention::SaveAges() {
  const BootTime now = clock_.Now();
  std::string text;
  for (const RotatedFile& file : files_) {
    text += fmt::format("{} {}\n", FormatFileTime(file.name), ToMillis(now - file.rotated_at));
  }
  storage::PosixFileSystem files;
  HF_RETURN_IF_ERROR(storage::ReplaceFile(files, path_.parent_path(), ages_path_,
                                          HiddenFileBeside(path_, "ages.tmp"),
                                          [&text] { return Result<std::string>(text); }));
  next_save_ = now + kSaveAgesEvery;
  return {};
}

}  // namespace holdfast::observe
