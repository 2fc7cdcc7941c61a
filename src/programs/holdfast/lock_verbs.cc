#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "client/connect/service.h"
#include "client/exec/signals.h"
#include "client/exec/wrapper.h"
#include "client/library/lost_place.h"
#include "common/base/id.h"
#include "common/base/lock_name.h"
#include "common/base/share.h"
#include "common/base/value_text.h"
#include "programs/holdfast/answers.h"
#include "programs/holdfast/holding_command.h"
#include "programs/holdfast/ttl_warning.h"
#include "programs/holdfast/verbs.h"

namespace holdfast::cli {
namespace {

constexpr const char* kChapter = "Locks";
constexpr Duration kWithdrawal = Seconds(2);

// The options of `acquire` and `lock` that make a request shared.
struct ModeOptions {
  bool shared = false;
  std::optional<std::uint64_t> limit;
  std::optional<std::uint64_t> permits;
};

void AddModeOptions(Verb& verb, ModeOptions& options) {
  verb.Flag("--shared", options.shared,
            "Hold the lock together with other shared holders, and never with an exclusive one")
      .Number("--limit", options.limit,
              "Share the lock as a semaphore with this many permits, from 1 to 1000000 (no limit)")
      .Number("--permits", options.permits,
              "How many of the permits to use; a holder of one permit gets a numbered slot (1)");
}

Status SetMode(const ModeOptions& options, client::AcquireRequest& request) {
  // The check comes first, because the request has narrower numbers.
  Status valid = CheckShareOptions(options.limit, options.permits);
  if (valid.ok()) {
    request.shared = options.shared;
    request.limit = options.limit;
    request.permits = options.permits;
  }
  return valid;
}

struct AcquireOptions {
  std::string resource;
  std::optional<Duration> ttl;
  std::optional<Duration> wait;
  std::optional<std::string> owner;
  std::string request_id;
  std::string session;
  std::map<std::string, std::string> metadata;
  ModeOptions mode;
};

int PrintGrant(const Invocation& invocation, const client::AcquireResult& result) {
  Print(invocation.format, AcquireAnswer(result));
  return kDone;
}

// Whether somebody had this answer before, under the same request id: at the moment of a grant all
// of its ttl remains.
bool IsRepeated(const client::AcquireResult& result) {
  const client::Grant& grant = *result.granted();
  return !grant.provisional && grant.remaining < grant.ttl;
}

int PrintRepeated(const Invocation& invocation, const client::AcquireResult& result) {
  Object answer = AcquireAnswer(result);
  answer.push_back({"repeated", true});
  if (invocation.format == Format::kText) {
    answer.push_back({"why",
                      "this request ID was already granted: any other client that uses the same ID "
                      "holds the same lock"});
  }
  Print(invocation.format, answer);
  return kDone;
}

// A grant out of a queue lives only for seconds until somebody confirms that it has arrived.
int Confirm(const Invocation& invocation, client::Client& client, client::AcquireResult& result) {
  auto& grant = std::get<client::Grant>(result.outcome);
  const auto renewed =
      client.Renew({.namespace_name = {}, .resource = result.resource, .lease_id = grant.lease_id});
  if (!renewed.ok()) {
    return Fail(invocation, renewed.error(),
                {.request_id = result.request_id, .look_first = {}, .instead = {}});
  }
  if (const client::NotRenewed* lost = renewed->not_renewed()) {
    result.outcome = client::Refusal{.code = client::RefusalCode::kEnded,
                                     .holder = {},
                                     .queue_length = 0,
                                     .retry_after = {},
                                     .cause = lost->cause,
                                     .limit = {}};
    Print(invocation.format, AcquireAnswer(result));
    return kOwnershipLost;
  }
  grant.provisional = false;
  grant.ttl = renewed->renewed()->ttl;
  grant.expires_at += renewed->renewed()->remaining - grant.remaining;
  grant.remaining = renewed->renewed()->remaining;
  return PrintGrant(invocation, result);
}

// False: nobody answers soon.
bool Withdraw(const Invocation& invocation, const client::AcquireRequest& request) {
  Connection connection = invocation.connection;
  connection.timeout = std::min(connection.timeout.value_or(kWithdrawal), kWithdrawal);
  const auto client = Connect(connection);
  return client.ok() && (*client)
                            ->Cancel({.namespace_name = {},
                                      .resource = request.resource,
                                      .request_id = request.request_id,
                                      .owner = request.owner,
                                      .context = {}})
                            .ok();
}

// Sends the request once. After Ctrl-C it leaves no place in the queue behind, and the response
// then says CANCELLED.
Result<client::AcquireResult> SendAcquire(const Invocation& invocation, client::Client& client,
                                          SignalWatch& signals,
                                          const client::AcquireRequest& request) {
  const SignalWatch::Scope on_signal(signals, [&](int signal) {
    if (!Withdraw(invocation, request)) {
      exec::DieOf(signal);  // the service is away, and soon forgets who does not come back
    }
  });
  return client.Acquire(request);
}

// Queues again after a lost place, which changes `request`. The library does not do that, because
// this command has to know the request ID and therefore generates it.
Result<client::AcquireResult> AcquireWithinWait(const Invocation& invocation,
                                                client::Client& client, SignalWatch& signals,
                                                client::AcquireRequest& request) {
  const Patience wait(request.wait);
  while (true) {
    auto result = SendAcquire(invocation, client, signals, request);
    const client::Refusal* refusal = result.ok() ? result->refused() : nullptr;
    if (refusal == nullptr || signals.came()) {
      return result;
    }
    if (wait.Left() > client::kRequeuePause && client::LostItsPlace(request, *refusal)) {
      request.request_id = client::NewRequestId();
      request.wait = wait.Left();
    } else if (refusal->code != client::RefusalCode::kSuperseded) {
      return result;
    }
    std::this_thread::sleep_for(client::kRequeuePause);
  }
}

int Acquire(const Invocation& invocation, const AcquireOptions& options) {
  client::AcquireRequest request{
      .namespace_name = {},
      .resource = options.resource,
      .request_id = options.request_id.empty() ? client::NewRequestId() : options.request_id,
      .owner = options.owner.value_or(DefaultOwner()),
      .ttl = options.ttl,
      .session_id = options.session,
      .wait = options.wait.value_or(Duration::zero()),
      .metadata = options.metadata,
      .context = {}};
  if (const Status valid = SetMode(options.mode, request); !valid.ok()) {
    return Fail(invocation, valid.error());
  }
  SignalWatch signals;  // before the client, whose threads must not take the signals
  const int code = WithClient(invocation, Purpose::kLease, [&](client::Client& client) {
    auto result = options.request_id.empty()
                      ? AcquireWithinWait(invocation, client, signals, request)
                      : SendAcquire(invocation, client, signals, request);
    if (!result.ok()) {
      return Fail(invocation, result.error(),
                  {.request_id = request.request_id, .look_first = {}, .instead = {}});
    }
    if (const client::Refusal* refusal = result->refused()) {
      Object answer = WithHome(AcquireAnswer(*result), client.LastHome());
      if (invocation.format == Format::kText) {
        answer.push_back({"why", InWords(result->resource, request, *refusal)});
      }
      Print(invocation.format, answer);
      return static_cast<int>(ExitCodeOf(*refusal));
    }
    // A session's lock has what is left of the session, also when it is new.
    const int granted = options.session.empty() && IsRepeated(*result)
                            ? PrintRepeated(invocation, *result)
                        : result->granted()->provisional ? Confirm(invocation, client, *result)
                                                         : PrintGrant(invocation, *result);
    WarnOfShortTtl(client, request.ttl);
    return granted;
  });
  signals.PassOn();
  return code;
}

void AddAcquire(CommandLine& line) {
  auto options = std::make_shared<AcquireOptions>();
  Verb verb = line.OnService(
      "acquire", kChapter,
      "Acquire an exclusive or a shared lock. The lock is a lease, which expires after its TTL "
      "unless it is renewed. Send its fence with each write to the protected resource, and have "
      "the resource reject any fence whose token is below the highest that it has seen.");
  verb.Text("NAME", options->resource,
            "Name of the lock: up to 1024 bytes of UTF-8, in which %XX stands for that byte")
      .Required()
      .Time("--ttl", options->ttl, "TTL of the lease (the namespace's default, 30s)")
      .Time("--wait", options->wait, "Wait in the queue for at most this long (0s: try once)")
      .Text("--owner", options->owner,
            "Label that identifies the holder to other users (this host's name)")
      .Text("--request-id", options->request_id,
            "ID that makes a retry safe: the same ID has one effect and returns the same result (a "
            "new ID)")
      .Text("--session", options->session,
            "ID of a session; the lock lasts as long as the session instead of a TTL")
      .Pairs("--metadata", options->metadata,
             "Metadata that `holdfast describe` shows; repeatable");
  AddModeOptions(verb, options->mode);
  verb.Example("holdfast acquire orders/7 --ttl 30s --wait 10s -o json")
      .Exits({kOutcomeUnknown, kNotAcquired, kOwnershipLost})
      .Run([options](const Invocation& invocation) { return Acquire(invocation, *options); });
}

struct LeaseOptions {
  std::string resource;
  std::string lease_id;
};

int Renew(const Invocation& invocation, const LeaseOptions& options) {
  return WithClient(invocation, [&](client::Client& client) {
    const auto result = client.Renew(
        {.namespace_name = {}, .resource = options.resource, .lease_id = options.lease_id});
    if (!result.ok()) {
      return Fail(invocation, result.error());
    }
    Print(invocation.format, WithHome(RenewAnswer(*result, options.lease_id), client.LastHome()));
    return static_cast<int>(result->renewed() != nullptr ? kDone : kOwnershipLost);
  });
}

int Release(const Invocation& invocation, const LeaseOptions& options) {
  return WithClient(invocation, [&](client::Client& client) {
    const auto result = client.Release(
        {.namespace_name = {}, .resource = options.resource, .lease_id = options.lease_id});
    if (!result.ok()) {
      return Fail(invocation, result.error());
    }
    Print(invocation.format, ReleaseAnswer(*result, options.lease_id));
    return static_cast<int>(result->released ? kDone : kOwnershipLost);
  });
}

void AddRenewAndRelease(CommandLine& line) {
  auto renew = std::make_shared<LeaseOptions>();
  line.OnService("renew", kChapter,
                 "Renew a lease for another TTL, counted from now. A renewal never shortens a "
                 "lease. It is rejected if the lease has ended, is being revoked, or has reached "
                 "the namespace's maximum hold time. Safe to retry.")
      .Text("NAME", renew->resource, "Name of the lock")
      .Required()
      .Text("--lease-id", renew->lease_id, "Lease ID, as printed by acquire")
      .Required()
      .Example("holdfast renew orders/7 --lease-id 5f0c...")
      .Exits({kOutcomeUnknown, kOwnershipLost})
      .Run([renew](const Invocation& invocation) { return Renew(invocation, *renew); });

  auto release = std::make_shared<LeaseOptions>();
  line.OnService("release", kChapter,
                 "Release a lock. The result is true if this call or an earlier one released the "
                 "lease. Otherwise it is false, gives the cause, and changes nothing, so an old "
                 "lease cannot release a new holder's lock. Safe to retry.")
      .Text("NAME", release->resource, "Name of the lock")
      .Required()
      .Text("--lease-id", release->lease_id, "Lease ID, as printed by acquire")
      .Required()
      .Example("holdfast release orders/7 --lease-id 5f0c...")
      .Exits({kOutcomeUnknown, kOwnershipLost})
      .Run([release](const Invocation& invocation) { return Release(invocation, *release); });
}

struct CancelOptions {
  std::string resource;
  std::string request_id;
  std::optional<std::string> owner;
};

int Cancel(const Invocation& invocation, const CancelOptions& options) {
  return WithClient(invocation, [&](client::Client& client) {
    const auto result = client.Cancel({.namespace_name = {},
                                       .resource = options.resource,
                                       .request_id = options.request_id,
                                       .owner = options.owner.value_or(DefaultOwner()),
                                       .context = {}});
    if (!result.ok()) {
      return Fail(invocation, result.error(),
                  {.request_id = options.request_id, .look_first = {}, .instead = {}});
    }
    Print(invocation.format, {{"outcome", Name(result->outcome)},
                              {"resource", result->resource},
                              {"request_id", options.request_id}});
    return static_cast<int>(ExitCodeOf(result->outcome));
  });
}

void AddCancel(CommandLine& line) {
  auto options = std::make_shared<CancelOptions>();
  line.OnService("cancel", kChapter,
                 "Cancel an acquire by its request ID. A waiting request leaves the queue, and a "
                 "request that has not arrived yet will not be granted. A confirmed grant is not "
                 "affected (STILL_GRANTED); release it instead.")
      .Text("NAME", options->resource, "Name of the lock")
      .Required()
      .Text("--request-id", options->request_id, "Request ID of the acquire")
      .Required()
      .Text("--owner", options->owner, "Owner that the acquire gave (this host's name)")
      .Example("holdfast cancel orders/7 --request-id 9a31...")
      .Exits({kOutcomeUnknown, kNotAcquired})
      .Run([options](const Invocation& invocation) { return Cancel(invocation, *options); });
}

struct BreakOptions {
  std::string resource;
  std::string reason;
  bool dry_run = false;
  bool now = false;
  bool unsafe = false;
  std::optional<std::uint64_t> token;
};

int Break(const Invocation& invocation, const BreakOptions& options) {
  return WithClient(invocation, [&](client::Client& client) {
    const auto result = client.Break({.namespace_name = {},
                                      .resource = options.resource,
                                      .reason = options.reason,
                                      .dry_run = options.dry_run,
                                      .now = options.now,
                                      .unsafe = options.unsafe,
                                      .fencing_token = options.token});
    if (!result.ok()) {
      return Fail(invocation, result.error(),
                  {.request_id = {},
                   .look_first = "describe " + EscapedLockName(options.resource),
                   .instead = {}});
    }
    Object answer = BreakAnswer(invocation.format, *result, !options.token.has_value());
    if (invocation.format == Format::kText && options.token.has_value() &&
        result->outcome == client::BreakOutcome::kNotTaken) {
      answer.push_back({"why", "no holder has the token " + std::to_string(*options.token)});
    }
    Print(invocation.format, answer);
    const bool refused = result->outcome == client::BreakOutcome::kUnsafeRefused;
    return static_cast<int>(refused ? kNotPermitted : kDone);
  });
}

void AddBreak(CommandLine& line) {
  auto options = std::make_shared<BreakOptions>();
  line.OnService(
          "break", kChapter,
          "Revoke a lock from its holder (administrators only). The holder is notified and can no "
          "longer renew. The next waiter gets the lock when the holder releases it or the lease "
          "expires. With --now, the next waiter gets it immediately, which is safe only if the "
          "resource rejects old fencing tokens. A shared lock is revoked from all its holders, "
          "unless "
          "--token selects one. The break is recorded in the audit log.")
      .Text("NAME", options->resource, "Name of the lock")
      .Required()
      .Text("--reason", options->reason,
            "Reason, which is sent to the holder and recorded in the audit log")
      .Required()
      .Number("--token", options->token, "Revoke only the holder with this fencing token (all)")
      .Flag("--dry-run", options->dry_run,
            "Change nothing, and show the holders and the next waiter")
      .Flag("--now", options->now, "Do not wait for the lease to expire (fenced namespaces only)")
      .Flag("--unsafe", options->unsafe,
            "Allow --now in an advisory namespace, or for one shared holder without a slot")
      .Example("holdfast break orders/7 --reason 'host is gone' --dry-run")
      .Exits({kOutcomeUnknown})
      .Run([options](const Invocation& invocation) { return Break(invocation, *options); });
}

struct LockOptions {
  std::string resource;
  std::optional<Duration> ttl;
  std::optional<Duration> wait;
  std::optional<Duration> stop_time;
  std::optional<std::string> owner;
  std::map<std::string, std::string> metadata;
  std::optional<std::uint64_t> conflict_exit_code;
  bool leave_daemons = false;
  std::vector<std::string> command;
  std::optional<Duration> max_hold;
  std::optional<client::Once> once_per;
  std::string time_zone;
  std::optional<std::string> once_key;
  std::optional<Duration> remember;
  ModeOptions mode;
};

Result<client::Once> ParsePeriod(const std::string& field, std::string_view text) {
  for (const auto& [word, calendar] : {std::pair{"day", client::Calendar::kDay},
                                       {"week", client::Calendar::kWeek},
                                       {"month", client::Calendar::kMonth}}) {
    if (text == word) {
      return client::Once{.calendar = calendar};
    }
  }
  if (const std::optional<Duration> period = ParseDuration(text)) {
    return client::Once{*period};
  }
  return InvalidArgument(field, "day, week, month, or a number with a unit: s, m, h or d",
                         fmt::format("\"{}\" is not a period such as day, 1h or 90s", text));
}

// The service checks the values. This names the flags of a combination that makes no sense.
Status CheckOnceOptions(const LockOptions& options) {
  if (options.once_per.has_value() && options.once_key.has_value()) {
    return InvalidArgument("once", "absent with --once-per",
                           "--once and --once-per exclude each other");
  }
  if (options.once_key.has_value() != options.remember.has_value()) {
    return InvalidArgument(
        "remember", "given together with --once",
        "--once KEY and --remember TIME need each other, as in --once v42 --remember 365d");
  }
  if (options.once_per.has_value() && !options.once_per->is_periodic()) {
    return InvalidArgument("period", "1s to 366d", "--once-per is 0");
  }
  if (options.time_zone.empty() ==
      (options.once_per.has_value() && options.once_per->calendar != client::Calendar::kNone)) {
    return InvalidArgument("time_zone", "given together with --once-per day, week or month",
                           "--time-zone and a period of the calendar need each other, as in "
                           "--once-per day --time-zone Europe/London");
  }
  if ((options.once_per.has_value() || options.once_key.has_value()) &&
      (options.mode.shared || options.mode.limit.has_value())) {
    return InvalidArgument(
        options.mode.shared ? "shared" : "limit", "absent with --once-per or --once",
        "a job that runs once needs an exclusive lock, so it cannot have --shared or --limit");
  }
  return {};
}

int Lock(const Invocation& invocation, const LockOptions& options) {
  if (const Status valid = CheckOnceOptions(options); !valid.ok()) {
    return SayError(invocation, valid.error());
  }
  std::optional<client::Once> once = options.once_per;
  std::optional<Duration> wait = options.wait;
  if (once.has_value()) {
    once->time_zone = options.time_zone;
  } else if (options.once_key.has_value()) {
    once = {.key = *options.once_key, .remember = *options.remember};
  } else {
    wait = wait.value_or(Duration::zero());
  }
  client::LockGoal goal;
  goal.acquire.resource = EscapedLockName(options.resource);
  goal.acquire.owner = options.owner.value_or(DefaultOwner());
  goal.acquire.ttl = options.ttl;
  goal.acquire.metadata = options.metadata;
  goal.max_hold = options.max_hold;
  if (const Status valid = SetMode(options.mode, goal.acquire); !valid.ok()) {
    return SayError(invocation, valid.error());
  }
  return RunHolding(invocation, {.goal = goal,
                                 .wait = wait,
                                 .stop_time = options.stop_time,
                                 .conflict_exit_code = options.conflict_exit_code,
                                 .leave_daemons = options.leave_daemons,
                                 .command = options.command,
                                 .once = once});
}

void AddLock(CommandLine& line) {
  auto options = std::make_shared<LockOptions>();
  Verb verb = line.OnService(
      "lock", kChapter,
      "Run a command while holding a lock. The lease is renewed in the background. If "
      "it cannot be renewed, the command and all processes that it started are stopped "
      "before another client can get the lock: first with SIGTERM, and after "
      "--stop-time with SIGKILL. They are also stopped if holdfast itself dies. Signals "
      "are forwarded to the command. Its environment contains HOLDFAST_RESOURCE, "
      "HOLDFAST_FENCING_TOKEN, HOLDFAST_LEASE_ID and HOLDFAST_FENCE. Send "
      "HOLDFAST_FENCE to the guard of the protected resource. With --limit and one permit, it "
      "also has the number HOLDFAST_SLOT, and HOLDFAST_SLOT_FENCE for a guard of that slot.");
  verb.Text("NAME", options->resource,
            "Name of the lock: up to 1024 bytes of UTF-8, in which %XX stands for that byte")
      .Required()
      .Command(options->command)
      .Time("--ttl", options->ttl, "TTL of the lease (the namespace's default, 30s)")
      .Time("--wait", options->wait,
            "Wait in the queue for at most this long (0s: try once; with --once no limit, and "
            "with --once-per until the run is missed)")
      .Parsed("--once-per", "TIME", options->once_per, ParsePeriod,
              "Run the command only until it has succeeded once in each day, week or month, or in "
              "each period of this length, on any machine; afterwards exit with 0")
      .Text("--time-zone", options->time_zone,
            "Time zone of that day, week or month, such as Europe/London")
      .Text("--once", options->once_key,
            "Do the same for this key, such as a date; HOLDFAST_RUN_KEY has the key or the period")
      .Time("--remember", options->remember,
            "How long the success for the key of --once is remembered")
      .Time("--max-hold", options->max_hold,
            "Stop the command when it has held the lock for this long (no limit)")
      .Time("--stop-time", options->stop_time,
            "Time from SIGTERM to SIGKILL; SIGTERM is sent early enough to allow for it (a quarter "
            "of the TTL, at most 5s)")
      .Number("--conflict-exit-code", options->conflict_exit_code,
              "Exit code to use instead of 75 if the lock is not acquired (0 to 255)")
      .Flag(
          "--leave-daemons", options->leave_daemons,
          "When the command exits, let the processes that it started keep running without the lock")
      .Text("--owner", options->owner,
            "Label that identifies the holder to other users (this host's name)")
      .Pairs("--metadata", options->metadata,
             "Metadata that `holdfast describe` shows; repeatable");
  AddModeOptions(verb, options->mode);
  verb.Example(
          "holdfast lock backups/db --ttl 30s --wait 10m -- pg_dump -f db.dump db\n"
          "  holdfast lock gpus --limit 4 --wait 1h -- ./train\n"
          "  holdfast lock reports --once-per day --time-zone Europe/London -- ./send-report")
      .Exits({kOutcomeUnknown, kNotAcquired, kOwnershipLost})
      .Note(kCommandExits)
      .Run([options](const Invocation& invocation) { return Lock(invocation, *options); });
}

}  // namespace

void AddLockVerbs(CommandLine& line) {
  AddAcquire(line);
  AddRenewAndRelease(line);
  AddCancel(line);
  AddBreak(line);
  AddLock(line);
}

}  // namespace holdfast::cli
