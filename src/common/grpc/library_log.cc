#include "common/grpc/library_log.h"

#include <string_view>

#include <grpcpp/version_info.h>
#if GRPC_CPP_VERSION_MINOR >= 65  // From this version, gRPC logs through Abseil.
#include <absl/log/globals.h>
#include <absl/log/initialize.h>
#include <absl/log/log_sink.h>
#include <absl/log/log_sink_registry.h>
#else
#include <grpc/support/log.h>
#endif

#include "common/base/log.h"

namespace holdfast::rpc {
namespace {

void LogLibraryMessage(bool is_error, std::string_view message) {
  if (is_error) {
    log::Warning("grpc: {}", message);
  } else {
    log::Debug("grpc: {}", message);
  }
}

}  // namespace

#if GRPC_CPP_VERSION_MINOR >= 65
void RedirectLibraryLog() {
  class Sink final : public absl::LogSink {
   public:
    Sink() {
      absl::InitializeLog();
      absl::SetStderrThreshold(absl::LogSeverityAtLeast::kFatal);
      absl::AddLogSink(this);
    }

    void Send(const absl::LogEntry& entry) override {
      // Any client could fill the log with protobuf's errors about strings that are not UTF-8.
      const bool is_from_protobuf = entry.source_filename().contains("google/protobuf/");
      LogLibraryMessage(entry.log_severity() >= absl::LogSeverity::kError && !is_from_protobuf,
                        entry.text_message());
    }
  };
  // It is never destroyed, because gRPC's threads can log while the process exits.
  [[maybe_unused]] static const Sink* const sink = new Sink();
}
#else
void RedirectLibraryLog() {
  gpr_set_log_function([](gpr_log_func_args* entry) {
    LogLibraryMessage(entry->severity == GPR_LOG_SEVERITY_ERROR, entry->message);
  });
}
#endif

}  // namespace holdfast::rpc
