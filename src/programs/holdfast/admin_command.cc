#include "programs/holdfast/admin_command.h"

#include <cstdlib>
#include <utility>

#include <absl/strings/str_join.h>

#include "client/connect/service.h"
#include "common/base/status_macros.h"

namespace holdfast::cli {

Verb AddAdminCommand(CommandLine& line, const char* path, const char* purpose,
                     AdminOptions& options) {
  return line.Local(path, "", purpose)
      .Path("--profile", options.profile,
            "The administrator's folder (the variable HOLDFAST_PROFILE)");
}

Action WithErrors(std::function<Result<int>(const Invocation&)> run) {
  return [run = std::move(run)](const Invocation& invocation) {
    const Result<int> code = run(invocation);
    if (code.ok()) {
      return *code;
    }
    PrintError(invocation.format, code.error());
    return static_cast<int>(ExitCodeOf(code.error()));
  };
}

admin::Notify NotifierOf(const Invocation& invocation) {
  return [format = invocation.format](const admin::Notice& notice) {
    Object object;
    for (const auto& [key, value] : notice.fields) {
      object.push_back({key, value});
    }
    PrintNotice(format, notice.text, object);
  };
}

void PrintNotes(const Invocation& invocation, const std::vector<std::string>& notes) {
  for (const std::string& note : notes) {
    PrintNotice(invocation.format, note, {{"note", note}});
  }
}

Result<std::unique_ptr<admin::Workstation>> OpenWorkstation(const Invocation& invocation,
                                                            const AdminOptions& options,
                                                            admin::Workstation::Scope scope) {
  if (!options.config.empty()) {
    return admin::Workstation::OpenMachine(options.config, NotifierOf(invocation));
  }
  // NOLINTNEXTLINE(concurrency-mt-unsafe): the program never changes this variable
  const char* variable = std::getenv(kProfileVariable);
  const std::string profile =
      options.profile.empty() && variable != nullptr ? variable : options.profile;
  if (profile.empty()) {
    return InvalidArgument("--profile", "the folder admin that `holdfast cluster init` has written",
                           "name the administrator's folder with --profile or HOLDFAST_PROFILE");
  }
  return admin::Workstation::OpenFolder(profile, scope, NotifierOf(invocation));
}

Result<std::unique_ptr<admin::Workstation>> OpenService(const Invocation& invocation) {
  const Connection& connection = invocation.connection;
  HF_RETURN_IF_ERROR(Connect(connection));  // This says at once what is wrong with the flags.
  HF_ASSIGN_OR_RETURN(client::ClientOptions options, OptionsOf(connection));
  return admin::Workstation::OpenService(
      {std::move(options), connection.profile, connection.region, connection.global_endpoints},
      NotifierOf(invocation));
}

admin::RunOptions RunOptionsOf(const Invocation& invocation, std::optional<Duration> timeout,
                               bool dry_run) {
  admin::RunOptions options{.command = "holdfast " + absl::StrJoin(invocation.words, " "),
                            .is_dry_run = dry_run};
  options.timeout = timeout.value_or(options.timeout);
  return options;
}

int PrintSteps(const Invocation& invocation, const std::vector<std::string>& steps) {
  std::vector<Object> rows;
  rows.reserve(steps.size());
  for (const std::string& step : steps) {
    rows.push_back({{"step", step}});
  }
  Print(invocation.format, {{"dry_run", true}, {"steps", std::move(rows)}});
  return kDone;
}

int PrintSteps(const Invocation& invocation, const std::vector<admin::Step>& steps) {
  std::vector<std::string> texts;
  texts.reserve(steps.size());
  for (const admin::Step& step : steps) {
    texts.push_back(step.Identify());
  }
  return PrintSteps(invocation, texts);
}

}  // namespace holdfast::cli
