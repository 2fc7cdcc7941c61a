// Serves a backup as a plain download.
#include <utility>

#include "common/base/errors.h"
#include "common/base/status_macros.h"
#include "holdfast/v1/admin.pb.h"
#include "service/api/json/mapping.h"
#include "service/front/backup_sender.h"
#include "service/front/http/http_routes.h"

namespace holdfast::http {
namespace {

class BackupFeed final : public HttpFeed {
 public:
  BackupFeed(front::Loop& loop, std::function<void()> wake) : loop_(loop), wake_(std::move(wake)) {}

  Result<api::EngineRequest> Read(const std::string& json, const std::string& /*last_event_id*/,
                                  const std::string& principal) override {
    v1::BackupRequest request;
    HF_RETURN_IF_ERROR(api::JsonToMessage(json, request));
    principal_ = principal;
    return api::EngineRequest(core::Query(core::GetCounts{}));
  }

  // The query only served to check the caller's rights.
  Status OnReply(engine::Reply& /*reply*/) override {
    HF_ASSIGN_OR_RETURN(download_, loop_.BeginBackup(principal_, wake_));
    return {};
  }

  std::string Take() override {
    auto piece = download_ != nullptr ? download_->Take() : std::nullopt;
    if (!piece.has_value() || piece->data.empty()) {
      return {};
    }
    length_ = piece->file_bytes;
    is_complete_ = piece->is_last();
    return std::move(piece->data);
  }

  Status GoesOn() const override {
    if (is_complete_) {
      return UnavailableError("the backup is complete");  // The client never sees this.
    }
    return download_ != nullptr ? download_->status() : Status();
  }

  void OnWake() override {}
  std::optional<api::EngineRequest> Ask() override { return std::nullopt; }
  const char* ContentType() const override { return "application/octet-stream"; }
  std::optional<std::uint64_t> ContentLength() const override { return length_; }
  std::string Heartbeat() const override { return {}; }
  std::string LastEvent(const Error& /*error*/) const override { return {}; }

 private:
  front::Loop& loop_;
  const std::function<void()> wake_;
  std::string principal_;
  std::unique_ptr<front::BackupDownload> download_;
  std::optional<std::uint64_t> length_;
  bool is_complete_ = false;
};

}  // namespace

std::unique_ptr<HttpFeed> MakeBackupFeed(front::Call& call, std::function<void()> wake) {
  return std::make_unique<BackupFeed>(call.loop(), std::move(wake));
}

}  // namespace holdfast::http
