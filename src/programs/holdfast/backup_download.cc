// Downloads a backup into a temporary file, verifies it, and gives it its name.
#include "programs/holdfast/backup_download.h"

#include <csignal>
#include <filesystem>
#include <tuple>

#include <unistd.h>

#include "client/connect/service.h"
#include "common/base/errors.h"
#include "common/base/status_macros.h"
#include "common/storage/posix_file_system.h"

namespace holdfast::cli {
namespace {

void RemoveOnSignal(const std::string& path) {
  static const std::string removed = path;
  const auto handler = [](int number) {
    unlink(removed.c_str());
    std::ignore = std::signal(number, SIG_DFL);
    std::ignore = std::raise(number);
  };
  for (const int number : {SIGINT, SIGTERM, SIGHUP}) {
    if (std::signal(number, handler) == SIG_IGN) {
      std::ignore = std::signal(number, SIG_IGN);  // The command runs under nohup, for example.
    }
  }
}

Result<journal::BackupSummary> DownloadAndVerify(storage::FileSystem& files,
                                                 const Connection& connection,
                                                 const std::string& path) {
  HF_ASSIGN_OR_RETURN(const auto file, files.Create(path));
  HF_ASSIGN_OR_RETURN(const auto client, Connect(connection));
  HF_RETURN_IF_ERROR(client->DownloadBackup([&](std::uint64_t offset, const std::string& data) {
    // The backup of another node may be shorter than what has arrived so far.
    return offset == 0 && truncate(path.c_str(), 0) != 0 ? ErrnoError("truncate " + path)
                                                         : file->WriteAt(offset, data);
  }));
  HF_RETURN_IF_ERROR(file->Sync());
  const auto ignore = [](const auto& /*part*/) { return Status(); };
  return journal::VisitBackup(files, path, ignore, ignore);
}

}  // namespace

Result<journal::BackupSummary> DownloadBackup(const Connection& connection,
                                              const std::string& output) {
  storage::PosixFileSystem files;
  const std::string folder = (std::filesystem::path(".") / output).parent_path();
  const Status exists = AlreadyExistsError(output + " already exists");
  if (files.Exists(output)) {
    return exists.error();
  }
  if (!files.Exists(folder)) {
    return NotFoundError("the folder " + folder + " does not exist");
  }
  // What a killed command leaves must neither look like a backup nor be in the way of the next one.
  const std::string temporary = folder + "/.holdfast-" + ToHex(RandomId()) + ".tmp";
  RemoveOnSignal(temporary);
  auto summary = DownloadAndVerify(files, connection, temporary);
  Status named;
  // A link never replaces a file that has appeared meanwhile, but some file systems have no links.
  if (summary.ok() && link(temporary.c_str(), output.c_str()) != 0) {
    named = errno == EEXIST || files.Exists(output) ? exists : files.Rename(temporary, output);
  }
  unlink(temporary.c_str());
  HF_RETURN_IF_ERROR(summary);
  HF_RETURN_IF_ERROR(named);
  HF_RETURN_IF_ERROR(files.SyncDirectory(folder));
  return summary;
}

}  // namespace holdfast::cli
