// Verbs that change nothing.
#include <algorithm>
#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "client/connect/service.h"
#include "client/exec/signals.h"
#include "common/base/lock_name.h"
#include "programs/holdfast/answers.h"
#include "programs/holdfast/inspection_output.h"
#include "programs/holdfast/region_output.h"
#include "programs/holdfast/verbs.h"

namespace holdfast::cli {
namespace {

constexpr const char* kChapter = "Inspection";

struct DescribeOptions {
  std::string resource;
  bool all_holders = false;
};

// The pages are read one after another, so holders may come and go in between.
Result<std::vector<client::Holder>> ListAllHolders(client::Client& client,
                                                   const std::string& resource) {
  std::vector<client::Holder> holders;
  client::ListHoldersRequest request{.resource = resource, .page_size = 1000};
  do {
    const auto page = client.ListHolders(request);
    if (!page.ok()) {
      return page.error();
    }
    holders.insert(holders.end(), page->holders.begin(), page->holders.end());
    request.page_token = page->next_page_token;
  } while (!request.page_token.empty());
  return holders;
}

int Describe(const Invocation& invocation, const DescribeOptions& options) {
  return WithClient(invocation, [&](client::Client& client) {
    auto described = client.DescribeInDetail(options.resource);
    if (!described.ok()) {
      return Fail(invocation, described.error());
    }
    client::DescribeResult& lock = described->lock;
    const bool has_more = lock.sharing.has_value() && lock.holders.size() < lock.sharing->holders;
    if (has_more && options.all_holders) {
      auto holders = ListAllHolders(client, options.resource);
      if (!holders.ok()) {
        return Fail(invocation, holders.error());
      }
      lock.holders = std::move(*holders);
    }
    Object answer = DescribeAnswer(invocation.format, lock, has_more && !options.all_holders);
    if (described->last_success.has_value()) {
      answer.push_back({"last_success", RunFields(*described->last_success)});
    }
    Print(invocation.format, WithHome(std::move(answer), client.LastHome()));
    return static_cast<int>(kDone);
  });
}

void AddDescribe(CommandLine& line) {
  auto options = std::make_shared<DescribeOptions>();
  line.OnService("describe", kChapter,
                 "Show a lock's holder, queue and recent history. The output includes the fencing "
                 "token, how long the lock has been held, the time left on the lease, and the "
                 "cause of each recent change. For a shared lock, it shows the permits in use, the "
                 "holders with their slots, and the waiter that blocks the queue. For a job that "
                 "runs once, it shows the last success.")
      .Text("NAME", options->resource, "Name of the lock")
      .Required()
      .Flag("--all-holders", options->all_holders,
            "List all holders of a shared lock, and not only the oldest 100")
      .Example("holdfast describe orders/7")
      .Exits({})
      .Run([options](const Invocation& invocation) { return Describe(invocation, *options); });
}

struct ListOptions {
  std::string prefix;
  std::optional<std::uint64_t> limit;
};

int List(const Invocation& invocation, const ListOptions& options) {
  constexpr std::uint64_t kPage = 1000;
  const std::uint64_t limit = options.limit.value_or(kPage);
  return WithClient(invocation, [&](client::Client& client) {
    std::vector<Object> rows;
    std::string page;
    do {
      const std::uint64_t wanted = limit == 0 ? kPage : std::min(kPage, limit - rows.size());
      const auto result = client.List({.namespace_name = {},
                                       .prefix = options.prefix,
                                       .page_size = static_cast<std::uint32_t>(wanted),
                                       .page_token = page});
      if (!result.ok()) {
        return Fail(invocation, result.error());
      }
      for (const client::ListItem& item : result->items) {
        rows.push_back(ListRow(invocation.format, item));
      }
      page = result->next_page_token;
    } while (!page.empty() && (limit == 0 || rows.size() < limit));
    Print(invocation.format, {{"resources", std::move(rows)}, {"more", !page.empty()}});
    return static_cast<int>(kDone);
  });
}

void AddList(CommandLine& line) {
  auto options = std::make_shared<ListOptions>();
  line.OnService(
          "list", kChapter,
          "List the locks that are held, waited for, or in lock-delay. They are sorted by name.")
      .Text("PREFIX", options->prefix, "List only locks whose name starts with this prefix")
      .Number("--limit", options->limit, "Maximum number of locks to list; 0 lists all (1000)")
      .Example("holdfast list orders/")
      .Exits({})
      .Run([options](const Invocation& invocation) { return List(invocation, *options); });
}

struct WatchOptions {
  std::string prefix;
  bool exact = false;
  std::optional<std::uint64_t> after;
  std::optional<std::uint64_t> count;
};

int Watch(const Invocation& invocation, const WatchOptions& options) {
  SignalWatch signals;
  const int code = WithClient(invocation, [&](client::Client& client) {
    std::stop_source stop;
    const SignalWatch::Scope on_signal(signals, [&](int) { stop.request_stop(); });
    std::uint64_t left = options.count.value_or(0);
    const Status status = client.Watch(
        {.namespace_name = {},
         .prefix = options.prefix,
         .exact = options.exact,
         .after_index = options.after.value_or(0)},
        [&](const client::WatchItem& item) {
          PrintLine(invocation.format, WatchLine(invocation.format, item));
          const bool counted = std::holds_alternative<client::WatchEvent>(item) && left > 0;
          return !counted || --left > 0;
        },
        stop.get_token());
    return !status.ok() && !signals.came() ? Fail(invocation, status.error())
                                           : static_cast<int>(kDone);
  });
  signals.PassOn();
  return code;
}

void AddWatch(CommandLine& line) {
  auto options = std::make_shared<WatchOptions>();
  line.OnService("watch", kChapter,
                 "Print lock events until interrupted. The events are GRANTED, ENDED, REVOKED, "
                 "WAITING, WAITER_LEFT, PROCLAIMED and RENEWED_CONFIRMED, one per line. The watch "
                 "continues across a restart of the service. GAP means that events were lost: read "
                 "the current state again, and continue from there.")
      .Text("PREFIX", options->prefix, "Watch only locks whose name starts with this prefix (all)")
      .Flag("--exact", options->exact, "Watch only the lock named exactly PREFIX")
      .Number("--after", options->after, "Start after this log position (now)")
      .Number("--count", options->count, "Exit after this many events")
      .Example("holdfast watch orders/ -o json")
      .Exits({})
      .Run([options](const Invocation& invocation) { return Watch(invocation, *options); });
}

struct CheckOptions {
  std::string resource;
  std::optional<std::uint64_t> token;
};

int CheckToken(const Invocation& invocation, const CheckOptions& options) {
  return WithClient(invocation, [&](client::Client& client) {
    const auto result = client.CheckToken(options.resource, *options.token);
    if (!result.ok()) {
      return Fail(invocation, result.error());
    }
    Print(invocation.format, {{"verdict", Name(result->verdict)},
                              {"current", result->current},
                              {"resource", EscapedLockName(options.resource)},
                              {"fencing_token", Token(*options.token)},
                              {"index", result->index}});
    return static_cast<int>(result->current ? kDone : kOwnershipLost);
  });
}

void AddCheckToken(CommandLine& line) {
  auto options = std::make_shared<CheckOptions>();
  line.OnService(
          "check-token", kChapter,
          "Check whether a fencing token belongs to the current holder. Use it to stop work early. "
          "It does not replace fencing, because the result may be out of date when it arrives. The "
          "protected resource must still reject any token below the highest that it has seen.")
      .Text("NAME", options->resource, "Name of the lock")
      .Required()
      .Number("TOKEN", options->token, "Fencing token to check")
      .Required()
      .Example("holdfast check-token orders/7 42")
      .Exits({kOwnershipLost})
      .Run([options](const Invocation& invocation) { return CheckToken(invocation, *options); });
}

// Adds nothing if the service is not a region. Alarms do not change the exit code, because
// health checks use it, and a region keeps serving without its global tier.
void AppendRegion(const Result<client::DetailedRegionsStatus>& regions, Object& answer) {
  if (regions.ok()) {
    answer.push_back({"region", regions->status.region});
    answer.push_back({"region_renewed", regions->status.renewed});
    answer.push_back({"alarms", AlarmRows(*regions)});
  } else if (regions.error().code != ErrorCode::kUnsupported) {
    answer.push_back({"region_unknown", regions.error().message});
  }
}

// Adds nothing if the history is empty or cannot be read.
void AppendLastLeaderChange(client::Client& client, Object& answer) {
  if (const auto changes = client.ListLeaderChanges(); changes.ok() && !changes->empty()) {
    answer.push_back({"last_leader_change", LeaderChangeRow(changes->front())});
  }
}

int ShowStatus(const Invocation& invocation) {
  return WithClient(invocation, [&](client::Client& client) {
    const auto started = std::chrono::steady_clock::now();
    const auto result = client.GetStatusWithAlarms();
    if (!result.ok()) {
      return Fail(invocation, result.error());
    }
    const client::DetailedStatus& detailed = result->detailed;
    Object answer = StatusAnswer(detailed);
    answer.push_back({"node_alarms", NodeAlarmRows(result->alarms)});
    if (detailed.status.node.has_value()) {
      AppendLastLeaderChange(client, answer);
    }
    if (detailed.status.node.has_value() && detailed.problem.empty()) {
      AppendRegion(ProbeRegion(client, invocation.connection, started), answer);
    }
    Print(invocation.format, answer);
    return static_cast<int>(kDone);
  });
}

int StepDown(const Invocation& invocation, std::uint64_t epoch, const std::string& reason) {
  return WithClient(invocation, [&](client::Client& client) {
    const auto result = client.StepDownInEpoch(epoch, reason);
    if (!result.ok()) {
      return Fail(invocation, result.error());
    }
    Print(invocation.format, {{"stepping_down", *result}});
    return static_cast<int>(*result ? kDone : kNotAcquired);
  });
}

void AddStepDown(CommandLine& line) {
  auto reason = std::make_shared<std::string>();
  auto epoch = std::make_shared<std::optional<std::uint64_t>>();
  line.OnService("step-down", "Servers and agents",
                 "Hand a cluster's leadership over to another node. Set --endpoints to the current "
                 "leader. It commits its queued requests, and another node takes over immediately. "
                 "Any other node responds that it is not the leader, unless you pass --epoch.")
      .Text("--reason", *reason, "Why; it goes into the audit log and `holdfast node history`")
      .Number("--epoch", *epoch, "Ask the leader of this epoch, through any node")
      .Example("holdfast step-down --endpoints NODE:7420")
      .Exits({kNotAcquired})
      .Run([epoch, reason](const Invocation& invocation) {
        return StepDown(invocation, epoch->value_or(0), *reason);
      });
}

void AddStatus(CommandLine& line) {
  line.OnService("status", kChapter,
                 "Show the status of the service. It includes the log position, the newest fencing "
                 "token, the number of locks, whether writes are accepted, the expiry lag, and "
                 "the alarms. In a cluster it also says why the leader last changed.")
      .Example("holdfast status -o json")
      .Exits({})
      .Run(ShowStatus);
}

}  // namespace

void AddLookVerbs(CommandLine& line) {
  AddDescribe(line);
  AddList(line);
  AddWatch(line);
  AddCheckToken(line);
  AddStatus(line);
  AddStepDown(line);
}

}  // namespace holdfast::cli
