#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "client/connect/service.h"
#include "programs/holdfast/answers.h"
#include "programs/holdfast/region_output.h"
#include "programs/holdfast/verbs.h"

namespace holdfast::cli {
namespace {

constexpr const char* kChapter = "Administration";

struct PolicyOptions {
  std::string name;
  client::Policy policy;
  std::optional<std::string> protection;
  std::optional<std::string> strict;
  std::optional<std::string> redis_endless_locks;
  std::optional<std::uint64_t> waiters_per_resource;
  std::optional<std::uint64_t> waiters_per_tenant;
  std::optional<std::uint64_t> holds_per_tenant;
  std::optional<std::uint64_t> sessions_per_tenant;
};

ExitCode ExitCodeOfNamespace(client::NamespaceOutcome outcome) {
  switch (outcome) {
    case client::NamespaceOutcome::kOk:
      return kDone;
    case client::NamespaceOutcome::kNotFound:
    case client::NamespaceOutcome::kExists:
      return kUsage;
    case client::NamespaceOutcome::kUnspecified:
    case client::NamespaceOutcome::kNotEmpty:
    case client::NamespaceOutcome::kLimit:
      break;
  }
  return kNotAcquired;
}

int PrintResult(const Invocation& invocation, const Result<client::NamespaceResult>& result,
                const Repetition& repetition = {}) {
  if (!result.ok()) {
    return Fail(invocation, result.error(), repetition);
  }
  Print(invocation.format, NamespaceAnswer(*result));
  return ExitCodeOfNamespace(result->outcome);
}

// Numbers that do not fit go to the service as the largest, which is out of every limit, so that it
// names field and limit.
std::optional<std::uint32_t> Clamped(const std::optional<std::uint64_t>& number) {
  if (!number.has_value()) {
    return std::nullopt;
  }
  return static_cast<std::uint32_t>(std::min<std::uint64_t>(*number, UINT32_MAX));
}

client::Policy PolicyOf(const PolicyOptions& options) {
  client::Policy policy = options.policy;
  if (options.protection.has_value()) {
    policy.protection =
        *options.protection == "fenced" ? client::Guarantee::kFenced : client::Guarantee::kAdvisory;
  }
  if (options.strict.has_value()) {
    policy.strict = *options.strict == "true";
  }
  if (options.redis_endless_locks.has_value()) {
    policy.redis_endless_locks = *options.redis_endless_locks == "true";
  }
  policy.waiters_per_resource = Clamped(options.waiters_per_resource);
  policy.waiters_per_tenant = Clamped(options.waiters_per_tenant);
  policy.holds_per_tenant = Clamped(options.holds_per_tenant);
  policy.sessions_per_tenant = Clamped(options.sessions_per_tenant);
  return policy;
}

void AddPolicyOptions(Verb& verb, PolicyOptions& options) {
  client::Policy& policy = options.policy;
  verb.Text("NS", options.name,
            "Name of the namespace: [a-z0-9][a-z0-9-]*, or two such names as DOMAIN.NAME")
      .Required()
      .Choice("--protection", options.protection, {"advisory", "fenced"},
              "Use fenced if the protected resources reject old fencing tokens")
      .Choice("--strict", options.strict, {"true", "false"},
              "Reject every acquire while the protection is advisory")
      .Time("--ttl-default", policy.ttl_default, "TTL of a lease whose request gives none")
      .Time("--ttl-min", policy.ttl_min, "Shortest TTL that a client may request")
      .Time("--ttl-max", policy.ttl_max, "Longest TTL that a client may request")
      .Time("--hold-max", policy.hold_max,
            "Hold time after which renewals are rejected; 0s means no limit")
      .Time("--wait-max", policy.wait_max, "Longest time that a client may wait in a queue")
      .Number("--waiters-per-resource", options.waiters_per_resource,
              "Maximum length of a lock's queue")
      .Number("--waiters-per-tenant", options.waiters_per_tenant,
              "Maximum number of waiting requests per identity")
      .Number("--holds-per-tenant", options.holds_per_tenant,
              "Maximum number of locks per identity")
      .Number("--sessions-per-tenant", options.sessions_per_tenant,
              "Maximum number of sessions per identity")
      .Time("--lock-delay", policy.lock_delay,
            "How long a lock is not granted again after it expires or is broken")
      .Time("--request-memory", policy.request_memory, "How long request IDs are remembered")
      .Number("--request-bytes-per-tenant", policy.request_bytes_per_tenant,
              "Memory for the remembered request IDs of one identity, in bytes")
      .Time("--detach-grace", policy.detach_grace,
            "How long a disconnected waiter keeps its place in the queue")
      .Time("--redis-ttl-max", policy.redis_ttl_max, "Longest expiry of a Redis lock")
      .Choice("--redis-endless-locks", options.redis_endless_locks, {"true", "false"},
              "Keep a Redis lock without an expiry until it is released, instead of for 24 hours");
}

int Create(const Invocation& invocation, const PolicyOptions& options) {
  return WithClient(invocation, [&](client::Client& client) {
    return PrintResult(
        invocation, client.CreateNamespace(options.name, PolicyOf(options)),
        {.request_id = {}, .look_first = "namespace get " + options.name, .instead = {}});
  });
}

int Set(const Invocation& invocation, const PolicyOptions& options) {
  return WithClient(invocation, [&](client::Client& client) {
    return PrintResult(invocation, client.SetNamespace(options.name, PolicyOf(options)));
  });
}

int Get(const Invocation& invocation, const std::string& name) {
  return WithClient(invocation, [&](client::Client& client) {
    return PrintResult(invocation, client.GetNamespace(name));
  });
}

int Delete(const Invocation& invocation, const std::string& name) {
  return WithClient(invocation, [&](client::Client& client) {
    return PrintResult(invocation, client.DeleteNamespace(name),
                       {.request_id = {}, .look_first = "namespace get " + name, .instead = {}});
  });
}

int List(const Invocation& invocation) {
  return WithClient(invocation, [&](client::Client& client) {
    const auto result = ListNamespacesAnswer(client, invocation.connection);
    if (!result.ok()) {
      return Fail(invocation, result.error());
    }
    Print(invocation.format, *result);
    return static_cast<int>(kDone);
  });
}

void AddAlias(CommandLine& line) {
  auto names = std::make_shared<std::pair<std::string, std::string>>();
  line.OnService("namespace alias", "",
                 "Create an alias for a namespace of a domain. The alias applies in the region "
                 "that you connect to, so that its clients can keep using their name. A local "
                 "namespace of that name must be empty and is deleted, and new fencing tokens are "
                 "higher than its tokens. `namespace delete` removes the alias. Safe to retry.")
      .Text("NAME", names->first, "Name that clients use")
      .Required()
      .Text("TARGET", names->second, "Existing namespace, as DOMAIN.NAME")
      .Required()
      .Example("holdfast namespace alias equities eu.equities")
      .Exits({kOutcomeUnknown, kNotAcquired})
      .Run([names](const Invocation& invocation) {
        return WithClient(invocation, [&](client::Client& client) {
          return PrintResult(invocation, client.AliasNamespace(names->first, names->second));
        });
      });
}

using PolicyAction = int (*)(const Invocation&, const PolicyOptions&);
using NameAction = int (*)(const Invocation&, const std::string&);

void AddWithPolicy(CommandLine& line, const char* path, const char* purpose, PolicyAction action) {
  auto options = std::make_shared<PolicyOptions>();
  Verb verb = line.OnService(path, "", purpose);
  AddPolicyOptions(verb, *options);
  verb.Example(std::string("holdfast ") + path + " payments --protection fenced --ttl-max 5m")
      .Exits({kOutcomeUnknown, kNotAcquired})
      .Run(
          [options, action](const Invocation& invocation) { return action(invocation, *options); });
}

void AddWithName(CommandLine& line, const char* path, const char* purpose,
                 const std::vector<ExitCode>& exits, NameAction action) {
  auto name = std::make_shared<std::string>();
  line.OnService(path, "", purpose)
      .Text("NS", *name, "Name of the namespace")
      .Required()
      .Example(std::string("holdfast ") + path + " payments")
      .Exits(exits)
      .Run([name, action](const Invocation& invocation) { return action(invocation, *name); });
}

}  // namespace

void AddNamespaceVerbs(CommandLine& line) {
  line.DescribeGroup("namespace", kChapter,
                     "Manage namespaces. A namespace is a set of locks with one policy for "
                     "protection, TTLs, waits and limits.");
  AddWithPolicy(line, "namespace create",
                "Create a namespace. Options that are not given get their defaults.", Create);
  AddWithPolicy(
      line, "namespace set",
      "Change the given fields of a namespace's policy. With --protection fenced, you declare that "
      "the protected resources reject any fencing token below the highest that they have seen. It "
      "also sets the lock-delay to 0 unless --lock-delay is given. Safe to retry.",
      Set);
  AddWithName(line, "namespace get", "Show the policy of a namespace.", {}, Get);
  line.OnService("namespace list", "", "List the namespaces that you may use.")
      .Example("holdfast namespace list")
      .Exits({})
      .Run(List);
  AddWithName(line, "namespace delete",
              "Delete a namespace that has no locks, waiters or sessions. The namespace `default` "
              "cannot be deleted.",
              {kOutcomeUnknown, kNotAcquired}, Delete);
  AddAlias(line);
}

}  // namespace holdfast::cli
