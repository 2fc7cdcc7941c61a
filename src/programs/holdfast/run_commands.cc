// The subcommands `holdfast runs list` and `holdfast runs forget`, for the records of jobs that run
// once.
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "client/connect/service.h"
#include "common/base/lock_name.h"
#include "programs/holdfast/answers.h"
#include "programs/holdfast/verbs.h"

namespace holdfast::cli {
namespace {

struct ForgetRunOptions {
  std::string resource;
  std::string key;
  std::string reason;
};

int ListRuns(const Invocation& invocation, client::Client& client, client::RunSearch search) {
  search.page_size = 1000;
  std::vector<Object> rows;
  do {
    const auto page = client.ListRuns(search);
    if (!page.ok()) {
      return Fail(invocation, page.error());
    }
    for (const client::RunRecord& record : page->rows) {
      Object& row = rows.emplace_back(RunFields(record));
      row.insert(row.begin(), {{"resource", record.resource}, NameField(record.resource)});
    }
    search.page_token = page->next_page_token;
  } while (!search.page_token.empty());
  Print(invocation.format, {{"runs", std::move(rows)}});
  return kDone;
}

int ForgetRun(const Invocation& invocation, client::Client& client,
              const ForgetRunOptions& options) {
  const Status forgotten = client.ForgetRun(options.resource, options.key, options.reason);
  if (!forgotten.ok()) {
    return Fail(invocation, forgotten.error(),
                {.request_id = {}, .look_first = "runs list", .instead = {}});
  }
  Print(invocation.format,
        {{"resource", EscapedLockName(options.resource)}, {"forgotten", options.key}});
  return kDone;
}

}  // namespace

void AddRunCommands(CommandLine& line) {
  constexpr const char* kRunsChapter = "Inspection";
  line.DescribeGroup("runs", kRunsChapter, "List and forget the records of jobs that run once.");
  auto search = std::make_shared<client::RunSearch>();
  line.OnService("runs list", kRunsChapter,
                 "List the recorded successes of jobs that run once, by lock and oldest first.")
      .Text("PREFIX", search->prefix, "List only locks whose name starts with this prefix")
      .Flag("--last", search->last_only, "List only the last success of each lock")
      .Example("holdfast runs list reports/ --last")
      .Exits({})
      .Run([search](const Invocation& invocation) {
        return WithClient(invocation, [&](client::Client& client) {
          return ListRuns(invocation, client, *search);
        });
      });

  auto options = std::make_shared<ForgetRunOptions>();
  line.OnService("runs forget", kRunsChapter,
                 "Delete the record of a success, so that the job is due again for that key or "
                 "period. It needs an administrator.")
      .Text("NAME", options->resource, "Name of the lock")
      .Required()
      .Text("KEY", options->key, "Key of the run, as `holdfast runs list` shows it")
      .Required()
      .Text("--reason", options->reason, "Why the job must run again; recorded in the audit log")
      .Example("holdfast runs forget billing 2027-01 --reason 'the prices were wrong'")
      .Exits({kOutcomeUnknown})
      .Run([options](const Invocation& invocation) {
        return WithClient(invocation, [&](client::Client& client) {
          return ForgetRun(invocation, client, *options);
        });
      });
}

}  // namespace holdfast::cli
