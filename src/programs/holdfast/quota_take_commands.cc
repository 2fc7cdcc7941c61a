// The subcommands `quota take`, `wait`, `charge`, `refund` and `reset`, which act on one bucket.
#include <charconv>
#include <chrono>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>

#include <absl/time/time.h>
#include <fmt/format.h>

#include "client/connect/service.h"
#include "client/exec/signals.h"
#include "common/base/clock.h"
#include "common/cmdline/quota_text.h"
#include "programs/holdfast/central_output.h"
#include "programs/holdfast/pool_lookup.h"
#include "programs/holdfast/verbs.h"
#include "service/core/central/limit_spec.h"
#include "service/limits/price.h"

namespace holdfast::cli {
namespace {

using client::TakeAction;

// A window that has counted something has begun, but this machine's clock may be wrong.
constexpr std::chrono::years kWindowAheadMax{1};

struct TakeFlags {
  BucketArguments bucket;
  std::optional<MilliTokens> cost;
  std::optional<std::int64_t> window;
  std::optional<Duration> wait;
  bool check = false;
  bool agent = false;
};

// A script may pass the result of a calculation, such as 0.30000000000000004 or 1e-7, which is
// rounded as in the HTTP API.
Result<MilliTokens> ParseCostOption(const std::string& field, std::string_view text) {
  Result<MilliTokens> exact = ParseTokens(field, text, 0);
  Result<MilliTokens> rounded = limits::ParseCost(text);
  return exact.ok() || !rounded.ok() ? std::move(exact) : std::move(rounded);
}

// `quota take` prints the start of a window in seconds, and `quota usage` as a time.
Result<std::int64_t> ParseWindowStart(const std::string& field, std::string_view text) {
  const auto invalid = [&](const char* problem) {
    return InvalidArgument(field, "the window_start that `quota take` or `quota usage` has printed",
                           fmt::format("window \"{}\" {}", text, problem));
  };
  std::int64_t start = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), start);
  if (error != std::errc() || end != text.data() + text.size()) {
    absl::Time time;
    if (!absl::ParseTime(absl::RFC3339_full, std::string(text), &time, nullptr) ||
        time == absl::InfinitePast()) {
      return invalid("is neither a number of seconds nor a time such as 2026-01-01T00:00:00Z");
    }
    start = absl::ToUnixSeconds(time);
  }
  if (start >
      std::chrono::floor<std::chrono::seconds>(WallNow().time_since_epoch() + kWindowAheadMax)
          .count()) {
    return invalid("is more than a year in the future; a number counts seconds, not milliseconds");
  }
  return start;
}

// A server reports a leased pool as missing.
int ExplainFailedTake(const Invocation& invocation, const TakeFlags& flags, const Error& error) {
  const std::string& name = flags.bucket.pool;
  const bool missing = error.code == ErrorCode::kNotFound && error.field == "pool";
  if (flags.agent || !missing) {
    return Fail(invocation, error,
                {.request_id = {},
                 .look_first =
                     flags.agent ? "quota take " + name + " --agent --cost 0" : "quota get " + name,
                 .instead = {}});
  }
  const auto owner = ConnectForPool(invocation.connection, name);
  const auto found = owner.ok() ? FindPool(**owner, name) : owner.error();
  if (!found.ok() || found->central.exists) {
    return Fail(invocation, error);
  }
  if (!found->leased.exists) {
    return RefusePool(invocation, "POOL_NOT_FOUND", name);
  }
  return Fail(
      invocation,
      InvalidArgument(
          "pool", "a central pool",
          "the pool " + name +
              (flags.wait.has_value()
                   ? " is leased, so it cannot reserve a turn: create a pool with --mode central"
                   : " is leased, so only an agent can decide its requests: use "
                     "--agent, with the agent's gRPC address as --endpoints")));
}

int PrintTake(Format format, const client::Price& price, const client::TakeResult& result,
              bool waits) {
  if (result.cancelled) {
    // A signal can also arrive while the request that reserves the turn is on its way.
    Print(format, {{"outcome", "CANCELLED"},
                   {"pool", price.pool},
                   {"note", "a turn that was already reserved stays spent"}});
    return kNotAcquired;
  }
  Object output = {{"outcome", result.admitted ? "OK" : "REFUSED"},
                   {"pool", price.pool},
                   {"mode", Name(result.binding.mode)}};
  if (!price.key.empty()) {
    output.push_back({"key", price.key});
  }
  if (waits && result.admitted) {
    output.push_back(WaitField(format, "waited", result.waited));
  }
  // JSON keeps the zeros of a bucket that was not reached, because scripts expect those fields.
  const bool lacks_balance = !result.counted && !result.binding.limit.has_value();
  for (Field& field : BucketFields(format, result.binding)) {
    const bool explains = field.key == "reason" || (field.key == "retry_after" && !result.admitted);
    field.json_only = field.json_only || (lacks_balance && !explains);
    output.push_back(std::move(field));
  }
  if (result.admitted && !result.counted) {
    output.push_back({"counted", false});
  }
  Print(format, output);
  return result.admitted ? kDone : kNotAcquired;
}

int RunTake(const Invocation& invocation, const TakeFlags& flags, TakeAction action,
            const std::stop_token& stop = {}) {
  const client::Price price{.pool = flags.bucket.pool,
                            .key = flags.bucket.key,
                            .cost = flags.cost.value_or(kOneToken),
                            .action = flags.check ? TakeAction::kCheck : action,
                            .window = flags.window};
  // Like every command, this one keeps trying until --timeout.
  const client::TakeOptions options{.wait = flags.wait.value_or(Duration::zero()),
                                    .on_unavailable = client::OnUnavailable::kRetry,
                                    .stop = stop};
  return WithClient(invocation, [&](client::Client& client) {
    const auto result =
        flags.agent ? client.Allow({price}, options) : client.Take({price}, {}, options);
    if (!result.ok()) {
      return ExplainFailedTake(invocation, flags, result.error());
    }
    return PrintTake(invocation.format, price, *result, flags.wait.has_value());
  });
}

int RunWait(const Invocation& invocation, TakeFlags& flags) {
  flags.wait = flags.wait.value_or(core::kTurnWaitMax);
  SignalWatch signals;
  std::stop_source stop;
  const SignalWatch::Scope on_signal(signals, [&stop](int /*signal*/) { stop.request_stop(); });
  const int code = RunTake(invocation, flags, TakeAction::kTake, stop.get_token());
  signals.PassOn();
  return code;
}

void AddTakeOptions(Verb& verb, TakeFlags& flags, TakeAction action) {
  flags.bucket.AddTo(verb);
  if (action != TakeAction::kReset) {
    verb.Parsed("--cost", "TOKENS", flags.cost, ParseCostOption, "Number of tokens (1)");
  }
  verb.Flag("--agent", flags.agent,
            "The endpoint is the gRPC address of an agent, which decides limits of any mode");
}

void AddTakeCommand(CommandLine& line, TakeAction action, const char* path, const char* purpose,
                    const char* example) {
  auto flags = std::make_shared<TakeFlags>();
  Verb verb = line.OnService(path, "", purpose);
  AddTakeOptions(verb, *flags, action);
  if (action == TakeAction::kTake) {
    verb.Flag("--check", flags->check, "Only check whether the request would be admitted");
  }
  if (action == TakeAction::kRefund) {
    verb.Parsed("--window", "START", flags->window, ParseWindowStart,
                "The window_start of the request that took the tokens, in Unix seconds or as a "
                "time such as 2026-01-01T00:00:00Z (the current window)");
  }
  verb.Example(example)
      .Exits({kOutcomeUnknown, kNotAcquired})
      .Run([flags, action](const Invocation& invocation) {
        const Invocation adopted = flags->bucket.AdoptKeyOption(invocation);
        return RunTake(adopted, *flags, action);
      });
}

void AddWaitCommand(CommandLine& line) {
  auto flags = std::make_shared<TakeFlags>();
  Verb verb = line.OnService(
      "quota wait", "",
      "Wait for a turn of a token bucket. The command reserves the next free turn "
      "and sleeps until it. If the turn is further away than --wait, it is not reserved. If a "
      "signal ends the sleep, the turn stays spent. The exit code is 75 in both cases.");
  AddTakeOptions(verb, *flags, TakeAction::kTake);
  verb.Time("--wait", flags->wait, "How far away the turn may be (24h, which is the maximum)")
      .Example("holdfast quota wait partner-api --wait 1m && call-partner")
      .Exits({kOutcomeUnknown, kNotAcquired})
      .Run([flags](const Invocation& invocation) {
        const Invocation adopted = flags->bucket.AdoptKeyOption(invocation);
        return RunWait(adopted, *flags);
      });
}

}  // namespace

void AddQuotaTakeCommands(CommandLine& line) {
  AddTakeCommand(line, TakeAction::kTake, "quota take",
                 "Take tokens from a central pool. The exit code is 75 if the request is refused. "
                 "A retry takes the tokens again.",
                 "holdfast quota take emails alice && send-email alice");
  AddWaitCommand(line);
  AddTakeCommand(line, TakeAction::kCharge, "quota charge",
                 "Charge a cost that has already been incurred. A charge is not refused for lack "
                 "of tokens. It can leave a debt, and a bucket in debt admits nothing.",
                 "holdfast quota charge model-tokens alice --cost 1200");
  AddTakeCommand(line, TakeAction::kRefund, "quota refund",
                 "Return tokens to a bucket. The pool must have --allow-refund.",
                 "holdfast quota refund api alice --cost 5");
  AddTakeCommand(line, TakeAction::kReset, "quota reset",
                 "Fill a bucket and clear its debt. The pool must have --allow-refund.",
                 "holdfast quota reset logins alice");
}

}  // namespace holdfast::cli
