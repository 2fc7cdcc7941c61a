// Downloads a backup file.
#include "client/library/client_impl.h"
#include "client/library/decode_parts.h"
#include "client/library/follow_stream.h"
#include "common/base/status_macros.h"
#include "holdfast/v1/admin.pb.h"

namespace holdfast::client {

Status Client::DownloadBackup(
    const std::function<Status(std::uint64_t offset, const std::string& data)>& write) {
  const auto make = [] { return Raw("/holdfast.v1.Admin/Backup", v1::BackupRequest()); };
  const auto on_message = [&](const std::string& body) -> Result<bool> {
    v1::BackupChunk chunk;
    if (!Parse(body, chunk)) {
      return Unreadable("Backup");
    }
    if (chunk.data().empty()) {
      return true;
    }
    HF_RETURN_IF_ERROR(write(chunk.offset(), chunk.data()));
    return chunk.offset() + chunk.data().size() < chunk.file_bytes();
  };
  return FollowStream(impl_->runner, make, on_message, impl_->options.timeout, {},
                      StreamLimits{.restarts = 4, .silence = Seconds(30)});
}

}  // namespace holdfast::client
