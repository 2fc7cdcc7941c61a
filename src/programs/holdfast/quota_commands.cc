// The subcommands that create, change, show, list and delete quota pools.
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "client/connect/service.h"
#include "programs/holdfast/feature_level.h"
#include "programs/holdfast/pool_options.h"
#include "programs/holdfast/quota_output.h"
#include "programs/holdfast/verbs.h"
#include "service/core/quota/messages.h"

namespace holdfast::cli {
namespace {

constexpr std::uint32_t kLevel = core::QuotaMessages::kFirstLevel;

// A deleted pool remains, with a rate of 0, until its last lease has ended.
bool IsLive(const client::Pool& pool) {
  return pool.exists && pool.spec.limit.rate > 0;
}

int RefusePool(const Invocation& invocation, const char* outcome, const std::string& pool) {
  Print(invocation.format, {{"outcome", outcome}, {"pool", pool}});
  return kUsage;
}

void PrintOk(const Invocation& invocation, Object pool, bool raised = false) {
  pool.insert(pool.begin(), {"outcome", "OK"});
  if (raised && invocation.format == Format::kJson) {
    pool.push_back({"feature_level_raised_to", kLevel});
  } else if (raised) {
    pool.push_back(
        {"feature_level",
         fmt::format("raised to {}, which quota needs; older releases can no longer open the data",
                     kLevel)});
  }
  Print(invocation.format, pool);
}

int PrintSet(const Invocation& invocation, const std::string& name, const client::PoolSpec& spec,
             const client::SetPoolResult& result, bool raised) {
  if (!result.accepted) {
    Print(invocation.format, {{"outcome", "POOL_LIMIT"}, {"pool", name}, {"limit", result.limit}});
    return kNotAcquired;
  }
  client::Pool pool;
  pool.name = name;
  pool.spec = spec;
  pool.in_force = result.in_force;
  PrintOk(invocation, PoolSummary(invocation.format, pool), raised);
  return kDone;
}

int CreatePool(const Invocation& invocation, const PoolOptions& options) {
  client::PoolSpec spec;
  if (const Status valid = Apply(options, spec); !valid.ok()) {
    return Fail(invocation, valid.error());
  }
  return WithClient(invocation, [&](client::Client& client) {
    const auto present = client.DescribePool(options.name);
    if (!present.ok()) {
      return Fail(invocation, present.error());
    }
    if (IsLive(*present)) {
      return RefusePool(invocation, "POOL_EXISTS", options.name);
    }
    auto result = client.SetPool(options.name, spec);
    const bool too_low = !result.ok() && NeedsLevel(result.error());
    if (too_low) {
      if (const Status raised = RaiseLevel(invocation, client, kLevel, result.error());
          !raised.ok()) {
        return Fail(invocation, raised.error());
      }
      result = client.SetPool(options.name, spec);
    }
    if (!result.ok()) {
      return Fail(invocation, result.error(),
                  {.request_id = {}, .look_first = "quota get " + options.name, .instead = {}});
    }
    return PrintSet(invocation, options.name, spec, *result, too_low);
  });
}

int SetPool(const Invocation& invocation, const PoolOptions& options) {
  return WithClient(invocation, [&](client::Client& client) {
    auto present = client.DescribePool(options.name);
    if (!present.ok()) {
      return Fail(invocation, present.error());
    }
    if (!IsLive(*present)) {
      return RefusePool(invocation, "POOL_NOT_FOUND", options.name);
    }
    if (const Status valid = Apply(options, present->spec); !valid.ok()) {
      return Fail(invocation, valid.error());
    }
    const auto result = client.SetPool(options.name, present->spec);
    return result.ok() ? PrintSet(invocation, options.name, present->spec, *result, false)
                       : Fail(invocation, result.error());
  });
}

int GetPool(const Invocation& invocation, const std::string& name) {
  return WithClient(invocation, [&](client::Client& client) {
    const auto pool = client.DescribePool(name);
    if (!pool.ok()) {
      return Fail(invocation, pool.error());
    }
    if (!pool->exists) {
      return RefusePool(invocation, "POOL_NOT_FOUND", name);
    }
    PrintOk(invocation, PoolWithLeases(invocation.format, *pool));
    return static_cast<int>(kDone);
  });
}

int DeletePool(const Invocation& invocation, const std::string& name) {
  return WithClient(invocation, [&](client::Client& client) {
    const auto existed = client.DropPool(name);
    // No pools exist below the feature level of quota.
    const bool none = existed.ok() ? !*existed : NeedsLevel(existed.error());
    if (none) {
      return RefusePool(invocation, "POOL_NOT_FOUND", name);
    }
    if (!existed.ok()) {
      return Fail(invocation, existed.error(),
                  {.request_id = {}, .look_first = "quota get " + name, .instead = {}});
    }
    PrintOk(invocation, {{"pool", name}});
    return static_cast<int>(kDone);
  });
}

int ListPools(const Invocation& invocation, const std::string& prefix) {
  return WithClient(invocation, [&](client::Client& client) {
    std::vector<Object> rows;
    std::string page;
    do {
      const auto result = client.ListPools(prefix, page);
      if (!result.ok()) {
        return Fail(invocation, result.error());
      }
      for (const client::Pool& pool : result->pools) {
        rows.push_back(PoolRow(pool));
      }
      page = result->next_page_token;
    } while (!page.empty());
    Print(invocation.format, {{"pools", std::move(rows)}});
    return static_cast<int>(kDone);
  });
}

void AddWithOptions(CommandLine& line, const char* path, const char* purpose, const char* example,
                    bool create) {
  auto options = std::make_shared<PoolOptions>();
  Verb verb = line.OnService(path, "", purpose);
  verb.Text("POOL", options->name, "Name of the pool, with the same rules as a lock name")
      .Required();
  AddPoolOptions(verb, *options, create);
  verb.Example(example)
      .Exits({kOutcomeUnknown, kNotAcquired})
      .Run([options, create](const Invocation& invocation) {
        return create ? CreatePool(invocation, *options) : SetPool(invocation, *options);
      });
}

void AddPoolCommand(CommandLine& line, const char* path, const char* purpose,
                    const std::vector<ExitCode>& exits,
                    int (*action)(const Invocation&, const std::string&)) {
  auto name = std::make_shared<std::string>();
  line.OnService(path, "", purpose)
      .Text("POOL", *name, "Name of the pool")
      .Required()
      .Example(std::string("holdfast ") + path + " api")
      .Exits(exits)
      .Run([name, action](const Invocation& invocation) { return action(invocation, *name); });
}

}  // namespace

void AddQuotaCommands(CommandLine& line) {
  line.DescribeGroup(
      "quota", "Rate limits",
      "Manage global rate limits. A pool is a rate and a burst that several regions share.");
  AddWithOptions(line, "quota create",
                 "Create a pool. In any one minute, all regions together may admit one minute of "
                 "the rate plus the burst. On a single server, this command raises the feature "
                 "level if quota needs it, and reports that in its output.",
                 "holdfast quota create api --rate 30000/min --burst 6000 --regions a,b,c", true);
  AddWithOptions(line, "quota set",
                 "Change the given fields of a pool. The command reads the pool and writes it "
                 "back, so the last of two concurrent changes wins. Safe to retry.",
                 "holdfast quota set api --rate 600/s --weight a=2 --floor b=15/s", false);
  AddPoolCommand(line, "quota get", "Show a pool's size, its regions, and each agent's lease.", {},
                 GetPool);
  auto prefix = std::make_shared<std::string>();
  line.OnService("quota list", "", "List pools, sorted by name.")
      .Text("PREFIX", *prefix, "List only pools whose name starts with this prefix")
      .Example("holdfast quota list")
      .Exits({})
      .Run([prefix](const Invocation& invocation) { return ListPools(invocation, *prefix); });
  AddPoolCommand(
      line, "quota delete",
      "Delete a pool. Agents get no new leases, and the pool is removed when the last lease ends.",
      {kOutcomeUnknown}, DeletePool);
  AddQuotaSimulate(line);
}

}  // namespace holdfast::cli
