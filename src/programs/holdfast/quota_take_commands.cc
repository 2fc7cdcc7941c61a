// The subcommands `quota take`, `charge`, `refund` and `reset`, which act on one bucket.
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "client/connect/service.h"
#include "programs/holdfast/central_output.h"
#include "programs/holdfast/pool_lookup.h"
#include "programs/holdfast/verbs.h"

namespace holdfast::cli {
namespace {

using client::TakeAction;

struct TakeOptions {
  BucketArguments bucket;
  std::optional<MilliTokens> cost;
  bool check = false;
  bool agent = false;
};

// A server reports a leased pool as missing, and one without central pools refuses the method.
int ExplainFailedTake(const Invocation& invocation, client::Client& client, const std::string& name,
                      const Error& error) {
  const bool missing = error.code == ErrorCode::kNotFound && error.field == "pool";
  if (!missing && error.code != ErrorCode::kUnsupported) {
    return Fail(invocation, error,
                {.request_id = {}, .look_first = "quota get " + name, .instead = {}});
  }
  const auto found = FindPool(client, name);
  if (!found.ok() || found->central.exists) {
    return Fail(invocation, error);
  }
  if (!found->leased.exists) {
    return RefusePool(invocation, "POOL_NOT_FOUND", name);
  }
  return Fail(invocation,
              InvalidArgument("pool", "a central pool",
                              "the pool " + name +
                                  " is leased, so only an agent can decide its requests: use "
                                  "--agent, with the agent's gRPC address as --endpoints"));
}

int RunTake(const Invocation& invocation, const TakeOptions& options, TakeAction action) {
  const client::Price price{.pool = options.bucket.pool,
                            .key = options.bucket.key,
                            .cost = options.cost.value_or(kOneToken),
                            .action = options.check ? TakeAction::kCheck : action};
  return WithClient(invocation, [&](client::Client& client) {
    const auto result = options.agent ? client.Allow({price}) : client.Take({price});
    if (!result.ok() && options.agent) {
      return Fail(invocation, result.error(),
                  {.request_id = {},
                   .look_first = "quota take " + price.pool + " --agent --cost 0",
                   .instead = {}});
    }
    if (!result.ok()) {
      return ExplainFailedTake(invocation, client, price.pool, result.error());
    }
    const client::PriceResult& bucket = result->prices.front();
    Object output = {{"outcome", result->admitted ? "OK" : "REFUSED"},
                     {"pool", price.pool},
                     {"mode", Name(bucket.mode)}};
    if (!price.key.empty()) {
      output.push_back({"key", price.key});
    }
    for (Field& field : BucketFields(invocation.format, bucket)) {
      output.push_back(std::move(field));
    }
    Print(invocation.format, output);
    return static_cast<int>(result->admitted ? kDone : kNotAcquired);
  });
}

void AddTakeCommand(CommandLine& line, TakeAction action, const char* path, const char* purpose,
                    const char* example) {
  auto options = std::make_shared<TakeOptions>();
  Verb verb = line.OnService(path, "", purpose);
  options->bucket.AddTo(verb);
  if (action != TakeAction::kReset) {
    verb.Tokens("--cost", options->cost, 0, "Number of tokens (1)");
  }
  if (action == TakeAction::kTake) {
    verb.Flag("--check", options->check, "Only check whether the request would be admitted");
  }
  verb.Flag("--agent", options->agent,
            "The endpoint is the gRPC address of an agent, which decides limits of any mode")
      .Example(example)
      .Exits({kOutcomeUnknown, kNotAcquired})
      .Run([options, action](const Invocation& invocation) {
        const Invocation adopted = options->bucket.AdoptKeyOption(invocation);
        return RunTake(adopted, *options, action);
      });
}

}  // namespace

void AddQuotaTakeCommands(CommandLine& line) {
  AddTakeCommand(line, TakeAction::kTake, "quota take",
                 "Take tokens from a central pool. The exit code is 75 if the request is refused. "
                 "A retry takes the tokens again.",
                 "holdfast quota take emails alice && send-email alice");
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
