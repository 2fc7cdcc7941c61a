#include <algorithm>
#include <limits>
#include <map>
#include <optional>
#include <string>
#include <type_traits>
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
  std::optional<std::string> protection;
  // The other fields, by their flags. The parser keeps pointers to the keys and the values.
  std::map<std::string, std::optional<std::string>> booleans;
  std::map<std::string, std::optional<std::uint64_t>> numbers;
  std::map<std::string, std::optional<Duration>> times;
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

std::string FlagOf(std::string name) {
  std::replace(name.begin(), name.end(), '_', '-');
  return "--" + name;
}

client::Policy PolicyOf(const PolicyOptions& options) {
  client::Policy policy;
  if (options.protection.has_value()) {
    policy.protection =
        *options.protection == "fenced" ? client::Guarantee::kFenced : client::Guarantee::kAdvisory;
  }
  const auto take = [&options]<typename T>(const PolicyField<T>& field, std::optional<T>& value) {
    if constexpr (std::is_same_v<T, Duration>) {
      value = options.times.at(FlagOf(field.name));
    } else if constexpr (std::is_same_v<T, bool>) {
      if (const auto& word = options.booleans.at(FlagOf(field.name))) {
        value = *word == "true";
      }
    } else if (const auto& number = options.numbers.at(FlagOf(field.name))) {
      // A number that does not fit goes to the service as the largest, which is out of every
      // limit, so that the service names the field and its limit.
      value = static_cast<T>(std::min<std::uint64_t>(*number, std::numeric_limits<T>::max()));
    }
  };
  ForEachPolicyField(take, policy);
  return policy;
}

void AddPolicyOptions(Verb& verb, PolicyOptions& options) {
  verb.Text("NS", options.name,
            "Name of the namespace: [a-z0-9][a-z0-9-]*, or two such names as DOMAIN.NAME")
      .Required()
      .Choice("--protection", options.protection, {"advisory", "fenced"},
              "Use fenced if the protected resources reject old fencing tokens");
  ForEachPolicyField([&]<typename T>(const PolicyField<T>& field) {
    if constexpr (std::is_same_v<T, Duration>) {
      auto& [flag, value] = *options.times.try_emplace(FlagOf(field.name)).first;
      verb.Time(flag.c_str(), value, field.help);
    } else if constexpr (std::is_same_v<T, bool>) {
      auto& [flag, value] = *options.booleans.try_emplace(FlagOf(field.name)).first;
      verb.Choice(flag.c_str(), value, {"true", "false"}, field.help);
    } else {
      auto& [flag, value] = *options.numbers.try_emplace(FlagOf(field.name)).first;
      verb.Number(flag.c_str(), value, field.help);
    }
  });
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
                 "namespace of that name is deleted, so it must be empty and remember no runs. New "
                 "fencing tokens are "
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
