#include "tools/demo/demo_runner.h"

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <system_error>
#include <utility>

#include "client/connect/service.h"
#include "client/exec/signals.h"

namespace holdfast::cli {
namespace {

// Programs that this one starts are to speak to its own server, whatever the shell is set up for.
// There is one thread yet.
void ForgetService() {
  for (const char* name : {"HOLDFAST_ENDPOINTS", "HOLDFAST_NAMESPACE", "HOLDFAST_TOKEN_FILE"}) {
    unsetenv(name);  // NOLINT(concurrency-mt-unsafe)
  }
}

// Before a minute is spent on it. Leaves nothing behind.
Status CheckWritable(const std::string& path) {
  if (path.empty()) {
    return {};
  }
  std::error_code ignored;
  const bool is_new = !std::filesystem::exists(path, ignored);
  if (!std::ofstream(path, std::ios::app)) {
    return InvalidArgument("file", "a file that can be written", "cannot write " + path);
  }
  if (is_new) {
    std::filesystem::remove(path, ignored);
  }
  return {};
}

}  // namespace

int RunDemoWithFiles(const Invocation& invocation, const DemoFiles& files, const DemoParts& parts) {
  for (const std::string& path : {files.json, files.plot}) {
    if (const Status writable = CheckWritable(path); !writable.ok()) {
      return Fail(invocation, writable.error());
    }
  }
  ForgetService();
  SignalWatch signals;
  std::stop_source stop;
  const SignalWatch::Scope scope(signals, [&stop](int) { stop.request_stop(); });
  DemoReport report(invocation.format == Format::kText);
  const Status shown = parts.show(report, stop.get_token());
  if (stop.stop_requested()) {
    const int code =
        Fail(invocation,
             {ErrorCode::kUnavailable, "the demonstration was stopped before its end", {}, {}});
    signals.PassOn();
    return code;
  }
  if (!shown.ok()) {
    return Fail(invocation, shown.error());
  }
  Object answer = report.ToObject();
  for (Field& field : parts.measured()) {
    answer.push_back(std::move(field));
  }
  if (invocation.format == Format::kJson) {
    Print(Format::kJson, answer);
  } else {
    report.PrintSummary();
  }
  Status written;
  if (!files.json.empty()) {
    written = WriteFile(files.json, ToJson(answer) + "\n");
  }
  if (written.ok() && !files.plot.empty()) {
    written = WriteFile(files.plot, parts.picture(report));
  }
  if (!written.ok()) {
    return Fail(invocation, written.error());
  }
  return report.failed() == 0 ? kDone : kFailed;
}

}  // namespace holdfast::cli
