// The subcommands that create, change, show, list and delete quota pools.
#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "agent/daemon/daemon.h"
#include "client/connect/service.h"
#include "common/base/status_macros.h"
#include "programs/holdfast/central_output.h"
#include "programs/holdfast/pool_lookup.h"
#include "programs/holdfast/pool_plan.h"
#include "programs/holdfast/quota_output.h"
#include "programs/holdfast/quota_plan_commands.h"
#include "programs/holdfast/verbs.h"

namespace holdfast::cli {
namespace {

// A deleted pool remains, with a rate of 0, until its last lease has ended.
bool IsLive(const client::Pool& pool) {
  return pool.exists && pool.spec.limit.rate > 0;
}

int PrintOk(const Invocation& invocation, Object pool) {
  pool.insert(pool.begin(), {"outcome", "OK"});
  Print(invocation.format, pool);
  return kDone;
}

// Central pools report only whether they were accepted, so their `in_force` stays empty.
Result<client::SetPoolResult> WritePool(client::Client& client, const std::string& name,
                                        const PoolPlan& plan, std::optional<bool> store_keys) {
  if (plan.mode == client::LimitMode::kLeased) {
    return client.SetPool(name, plan.leased);
  }
  const auto result = client.SetCentralPool(name, plan.limit, {}, store_keys);
  if (!result.ok()) {
    return result.error();
  }
  return client::SetPoolResult{result->accepted, result->limit, {}};
}

int PrintSet(const Invocation& invocation, const PoolOptions& options, const PoolPlan& plan,
             const client::SetPoolResult& result) {
  const std::string& name = options.name;
  if (!result.accepted) {
    Print(invocation.format, {{"outcome", "POOL_LIMIT"}, {"pool", name}, {"limit", result.limit}});
    return kNotAcquired;
  }
  const bool leased = plan.mode == client::LimitMode::kLeased;
  client::Pool pool;
  pool.name = name;
  pool.spec = plan.leased;
  pool.in_force = result.in_force;
  Object output = leased ? PoolSummary(invocation.format, pool)
                         : CentralSummary(invocation.format, name, plan.limit);
  if (options.store_keys.has_value()) {
    output.push_back({"store_keys", *options.store_keys});
  }
  plan.AddRemarksTo(output);
  return PrintOk(invocation, std::move(output));
}

// When the site of its leader is lost, agents reach the global cluster again within two validities.
// A lease bridges an outage of two thirds of its duration.
Result<Duration> ChooseGlobalLease(const Connection& connection) {
  HF_ASSIGN_OR_RETURN(const auto client, Connect(connection));
  HF_ASSIGN_OR_RETURN(const client::RegionsStatus status, client->DescribeRegions());
  return std::max<Duration>(agent_daemon::kGlobalPoolLease, 3 * status.validity);
}

int CreatePool(const Invocation& invocation, const PoolOptions& options) {
  if (options.mode == "local") {
    return Fail(invocation,
                InvalidArgument("mode", "leased or central",
                                "a local limit is not stored in the service: define it in the "
                                "rules file of `holdfast agent`"));
  }
  auto plan = PlanNewPool(options);
  if (!plan.ok()) {
    return Fail(invocation, plan.error());
  }
  if (plan->mode == client::LimitMode::kLeased && !options.lease.has_value() &&
      !invocation.connection.global_endpoints.empty()) {
    const Result<Duration> lease = ChooseGlobalLease(invocation.connection);
    if (!lease.ok()) {
      return Fail(invocation, lease.error());
    }
    plan->leased.lease = *lease;
  }
  const auto create = [&](client::Client& client) {
    const auto present = FindPool(client, options.name);
    if (!present.ok()) {
      return Fail(invocation, present.error());
    }
    // An administrator's definition replaces that of a pool which was created on demand.
    if (IsLive(present->leased) || (present->central.exists && !present->central.on_demand)) {
      return RefusePool(invocation, "POOL_EXISTS", options.name);
    }
    const auto result = WritePool(client, options.name, *plan, options.store_keys);
    if (!result.ok()) {
      return Fail(invocation, result.error(),
                  {.request_id = {}, .look_first = "quota get " + options.name, .instead = {}});
    }
    return PrintSet(invocation, options, *plan, *result);
  };
  return WithPoolClient(invocation, options.name, create, plan->mode == client::LimitMode::kLeased);
}

int SetPool(const Invocation& invocation, const PoolOptions& options) {
  return WithPoolClient(invocation, options.name, [&](client::Client& client) {
    const auto present = FindPool(client, options.name);
    if (!present.ok()) {
      return Fail(invocation, present.error());
    }
    if (!IsLive(present->leased) && !present->central.exists) {
      return RefusePool(invocation, "POOL_NOT_FOUND", options.name);
    }
    const auto plan = present->central.exists ? PlanChange(options, present->central.spec)
                                              : PlanChange(options, present->leased.spec);
    if (!plan.ok()) {
      return Fail(invocation, plan.error());
    }
    const auto result = WritePool(client, options.name, *plan, options.store_keys);
    return result.ok() ? PrintSet(invocation, options, *plan, *result)
                       : Fail(invocation, result.error());
  });
}

int GetPool(const Invocation& invocation, const BucketArguments& bucket) {
  return WithPoolClient(invocation, bucket.pool, [&](client::Client& client) {
    const auto pool = FindPool(client, bucket.pool, bucket.key);
    if (!pool.ok()) {
      return Fail(invocation, pool.error());
    }
    if (pool->central.exists) {
      return PrintOk(invocation, CentralWithState(invocation.format, pool->central, bucket.key));
    }
    return pool->leased.exists
               ? PrintOk(invocation, PoolWithLeases(invocation.format, pool->leased))
               : RefusePool(invocation, "POOL_NOT_FOUND", bucket.pool);
  });
}

int DeletePool(const Invocation& invocation, const std::string& name) {
  return WithPoolClient(invocation, name, [&](client::Client& client) {
    auto existed = client.DropPool(name);
    if (existed.ok() && !*existed) {
      existed = client.DropCentralPool(name);
    }
    if (!existed.ok()) {
      return Fail(invocation, existed.error(),
                  {.request_id = {}, .look_first = "quota get " + name, .instead = {}});
    }
    if (!*existed) {
      return RefusePool(invocation, "POOL_NOT_FOUND", name);
    }
    return PrintOk(invocation, {{"pool", name}});
  });
}

int ListPools(const Invocation& invocation, const std::string& prefix) {
  return WithClient(invocation, [&](client::Client& client) {
    const auto all = ListAllPools(client, invocation.connection, prefix);
    if (!all.ok()) {
      return Fail(invocation, all.error());
    }
    std::map<std::string, Object> by_name;
    for (const client::Pool& pool : all->leased) {
      by_name[pool.name] = PoolRow(pool);
    }
    for (const client::CentralPool& pool : all->central) {
      by_name[pool.name] = CentralRow(invocation.format, pool);
    }
    std::vector<Object> rows;
    rows.reserve(by_name.size());
    for (auto& [name, row] : by_name) {
      rows.push_back(std::move(row));
    }
    Print(invocation.format, {{"pools", std::move(rows)}});
    return static_cast<int>(kDone);
  });
}

void AddCreatePool(CommandLine& line) {
  auto options = std::make_shared<PoolOptions>();
  Verb verb = line.OnService(
      "quota create", "",
      "Create a pool. With --rate it is a token bucket, which admits its burst plus what the rate "
      "refills. With --limit it admits that much in each window. A pool is central if it is per "
      "key, has a window, or is too slow for leasing.");
  verb.Text("POOL", options->name,
            "Name of the pool: up to 255 lower-case letters, digits and . _ : - /, starting with a "
            "letter or digit")
      .Required();
  AddPoolOptions(verb, *options, PoolCommand::kCreate);
  verb.Example(
          "holdfast quota create api --rate 30000/min --burst 6000 --regions a,b,c\n"
          "  holdfast quota create plan --mode central --per-key --limit 1000/month\n"
          "  holdfast quota create logins --per-key --rate 5/15min --allow-refund")
      .Exits({kOutcomeUnknown, kNotAcquired})
      .Run([options](const Invocation& invocation) { return CreatePool(invocation, *options); });
}

int SetPoolOrPlan(const Invocation& typed, SetOptions& options) {
  const Invocation invocation = options.bucket.AdoptKeyOption(typed);
  options.pool.name = options.bucket.pool;
  if (options.bucket.typed_key.has_value()) {
    return SetKeyPlan(invocation, options);
  }
  if (options.remove || options.start_day.has_value() || options.bucket.hash_key) {
    return Fail(invocation, InvalidArgument("key", "required",
                                            "--start-day, --remove and --hash-key are for the plan "
                                            "of one key: name the key after the pool"));
  }
  return SetPool(invocation, options.pool);
}

void AddSetPool(CommandLine& line) {
  auto options = std::make_shared<SetOptions>();
  Verb verb = line.OnService("quota set", "",
                             "Change the given fields of a pool, or of one key's plan. The mode of "
                             "a pool, its window and whether it is per "
                             "key cannot be changed. With a key, --limit, --rate, --burst and "
                             "--start-day apply to that key alone, which keeps its count. "
                             "The command reads the values and writes them back, so the "
                             "last of two concurrent changes wins. Safe to retry.");
  options->bucket.AddTo(verb);
  AddPoolOptions(verb, options->pool, PoolCommand::kSet);
  verb.Number("--start-day", options->start_day,
              "With a key: day from 1 to 31 on which its months begin; 0 means those of the pool")
      .Flag("--remove", options->remove,
            "With a key: remove its plan, so that the pool's limit applies again")
      .Example(
          "holdfast quota set api --rate 600/s --weight a=2 --floor b=15/s\n"
          "  holdfast quota set plan acme --limit 50000/month --start-day 15")
      .Exits({kOutcomeUnknown, kNotAcquired})
      .Run([options](const Invocation& invocation) { return SetPoolOrPlan(invocation, *options); });
}

void AddGetPool(CommandLine& line) {
  auto bucket = std::make_shared<BucketArguments>();
  Verb verb = line.OnService("quota get", "",
                             "Show a pool's limit and state. For a leased pool that is each "
                             "agent's lease, and for a central pool what is left of its tokens.");
  bucket->AddTo(verb);
  verb.Example("holdfast quota get api").Exits({}).Run([bucket](const Invocation& invocation) {
    const Invocation adopted = bucket->AdoptKeyOption(invocation);
    return GetPool(adopted, *bucket);
  });
}

}  // namespace

void AddQuotaCommands(CommandLine& line) {
  line.DescribeGroup("quota", "Rate limits",
                     "Create, use and inspect rate limits. A pool is one named limit. The server "
                     "decides each request of a central pool, such as one with a limit for each "
                     "user. A leased pool is one rate that agents share and enforce from memory.",
                     "First steps:\n"
                     "  Start a server            holdfast server --data-dir data &\n"
                     "  Allow each user 5/hour    holdfast quota create api --per-key --rate 5/h\n"
                     "  Count a user's request    holdfast quota take api alice\n"
                     "  See what remains          holdfast quota get api alice");
  AddCreatePool(line);
  AddSetPool(line);
  AddQuotaImportCommand(line);
  AddGetPool(line);
  AddQuotaUsageCommand(line);
  auto prefix = std::make_shared<std::string>();
  line.OnService("quota list", "", "List pools, sorted by name.")
      .Text("PREFIX", *prefix, "List only pools whose name starts with this prefix")
      .Example("holdfast quota list")
      .Exits({})
      .Run([prefix](const Invocation& invocation) { return ListPools(invocation, *prefix); });
  auto name = std::make_shared<std::string>();
  line.OnService("quota delete", "",
                 "Delete a pool. A central pool forgets its keys at once. A leased pool grants no "
                 "new leases, and is removed when the last one ends.")
      .Text("POOL", *name, "Name of the pool")
      .Required()
      .Example("holdfast quota delete api")
      .Exits({kOutcomeUnknown})
      .Run([name](const Invocation& invocation) { return DeletePool(invocation, *name); });
  AddQuotaTakeCommands(line);
  AddQuotaSimulate(line);
}

}  // namespace holdfast::cli
