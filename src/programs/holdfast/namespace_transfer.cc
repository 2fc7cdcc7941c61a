// The subcommands `holdfast namespace export` and `import`. They keep policies in a file, for a
// backup, a review or another service.
#include <algorithm>
#include <iterator>
#include <limits>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "client/connect/service.h"
#include "common/base/text_file.h"
#include "programs/holdfast/answers.h"
#include "programs/holdfast/region_output.h"
#include "programs/holdfast/verbs.h"
#include "service/core/namespaces/policy.h"

namespace holdfast::cli {
namespace {

using Json = nlohmann::json;

struct TransferOptions {
  std::string file;
  bool dry_run = false;
};

struct Named {
  std::string name;
  client::Policy policy;
};

Error BadFile(const std::string& file, const std::string& what) {
  return InvalidArgument("FILE", "what `holdfast namespace export` writes", file + ": " + what);
}

template <typename Number>
bool TakeValue(const Json& value, std::optional<Number>& out) {
  if (!value.is_number_unsigned() ||
      value.get<std::uint64_t>() > std::numeric_limits<Number>::max()) {
    return false;
  }
  out = value.get<Number>();
  return true;
}

bool TakeValue(const Json& value, std::optional<Duration>& out) {
  constexpr std::int64_t kLongest = std::numeric_limits<std::int64_t>::max() / 1'000'000;
  if (!value.is_number_integer() || value.get<std::int64_t>() < 0 ||
      value.get<std::int64_t>() > kLongest) {
    return false;
  }
  out = Millis(value.get<std::int64_t>());
  return true;
}

bool TakeValue(const Json& value, std::optional<bool>& out) {
  out = value.is_boolean() && value.get<bool>();
  return value.is_boolean();
}

// Returns false if there is no such field, or if the value is not valid for it.
bool TakeField(const std::string& key, const Json& value, client::Policy& policy) {
  if (key == "protection") {
    const bool fenced = value == "FENCED";
    policy.protection = fenced ? client::Guarantee::kFenced : client::Guarantee::kAdvisory;
    return fenced || value == "ADVISORY";
  }
  bool taken = false;
  ForEachPolicyField(
      [&](const auto& field, auto& out) {
        taken = taken || (key == JsonKeyOf(field) && TakeValue(value, out));
      },
      policy);
  return taken;
}

Result<std::vector<Named>> ReadNamespaces(const std::string& path) {
  Result<std::string> read = ReadTextFile(path);
  if (!read.ok()) {
    return BadFile(path, read.error().message);
  }
  std::string text = std::move(*read);
  if (text.starts_with("\xef\xbb\xbf")) {
    text.erase(0, 3);
  }
  const Json json = Json::parse(text, nullptr, /*allow_exceptions=*/false);
  if (!json.is_object() || !json.contains("namespaces") || !json["namespaces"].is_array()) {
    return BadFile(path, "the file is not a JSON object with a list of namespaces");
  }
  std::vector<Named> all;
  for (const Json& item : json["namespaces"]) {
    if (!item.is_object() || !item.contains("namespace") || !item["namespace"].is_string()) {
      return BadFile(path, "a namespace has no name");
    }
    Named named{item["namespace"].get<std::string>(), {}};
    for (const auto& [key, value] : item.items()) {
      if (key != "namespace" && !TakeField(key, value, named.policy)) {
        return BadFile(path, fmt::format("{}: {} cannot be {}", named.name, key, value.dump()));
      }
    }
    all.push_back(std::move(named));
  }
  return all;
}

int Export(const Invocation& invocation, const TransferOptions& options) {
  return WithClient(invocation, [&](client::Client& client) {
    const auto result = ListNamespacesAnswer(client, invocation.connection);
    if (!result.ok()) {
      return Fail(invocation, result.error());
    }
    const Json json = Json::parse(ToJson(*result));
    const std::string text = json.dump(2) + "\n";
    if (options.file.empty()) {
      PrintRaw(text);
      return static_cast<int>(kDone);
    }
    const Status written = WriteFile(options.file, text);
    if (!written.ok()) {
      return Fail(invocation, written.error());
    }
    Object answer{{"exported", options.file}, {"count", json.at("namespaces").size()}};
    std::copy_if(result->begin(), result->end(), std::back_inserter(answer),
                 [](const Field& field) { return field.key != "namespaces"; });
    Print(invocation.format, answer);
    return static_cast<int>(kDone);
  });
}

// An export names every field of the first release, but leaves out a share that is off.
bool IsExportWithoutShare(const client::Policy& policy) {
  bool is_export = true;
  ForEachPolicyField(
      [&](const auto& field, const auto& value) {
        is_export = is_export && (field.level > 0 || value.has_value());
      },
      policy);
  return is_export && !policy.quota_share_percent.has_value();
}

// Updates the namespace, or creates it. Fields that the file does not name stay as they are.
Result<const char*> Put(client::Client& client, const Named& named) {
  // The namespace's own administrator may not set its share, but can import an unchanged one.
  client::Policy changes = named.policy;
  if (changes.quota_share_percent.has_value()) {
    const auto found = client.GetNamespace(named.name);
    if (found.ok() && found->policy.quota_share_percent == changes.quota_share_percent) {
      changes.quota_share_percent.reset();
    }
  }
  auto result = client.SetNamespace(named.name, changes);
  const bool missing = result.ok() ? result->outcome == client::NamespaceOutcome::kNotFound
                                   : result.error().code == ErrorCode::kNotFound;
  if (missing) {
    // A new namespace would get a share that the exported one did not have.
    if (IsExportWithoutShare(named.policy)) {
      changes.quota_share_percent = core::Policy{}.quota_share_percent;
    }
    result = client.CreateNamespace(named.name, changes);
  }
  if (!result.ok()) {
    return result.error();
  }
  return result->outcome != client::NamespaceOutcome::kOk ? Name(result->outcome)
         : missing                                        ? "CREATED"
                                                          : "CHANGED";
}

// A change of the protection also sets the lock-delay, unless the file names one.
client::Policy WithImpliedFields(client::Policy wanted, const client::Policy& present) {
  if (wanted.protection != client::Guarantee::kUnspecified &&
      wanted.protection != present.protection && !wanted.lock_delay.has_value()) {
    wanted.lock_delay =
        wanted.protection == client::Guarantee::kFenced ? Duration{} : core::Policy{}.lock_delay;
  }
  return wanted;
}

// Appends a row for each field that the import would set, and returns what it would do.
Result<const char*> Compare(client::Client& client, const Named& named,
                            std::vector<Object>& changes) {
  const auto found = client.GetNamespace(named.name);
  if (!found.ok() && found.error().code != ErrorCode::kNotFound) {
    return found.error();
  }
  const bool exists = found.ok() && found->outcome == client::NamespaceOutcome::kOk;
  const Json present = Json::parse(ToJson(exists ? PolicyAnswer(found->policy) : Object{}));
  const Json wanted = Json::parse(
      ToJson(PolicyAnswer(exists ? WithImpliedFields(named.policy, found->policy) : named.policy)));
  const auto text = [](const Json& value) {
    return value.is_string() ? value.get<std::string>() : value.dump();
  };
  const std::size_t before = changes.size();
  for (const auto& [key, value] : wanted.items()) {
    if (!present.contains(key) || present.at(key) != value) {
      changes.push_back({{"namespace", named.name},
                         {"field", key},
                         {"from", present.contains(key) ? text(present.at(key)) : ""},
                         {"to", text(value)}});
    }
  }
  return !exists ? "CREATE" : changes.size() > before ? "CHANGE" : "KEEP";
}

// A dry run also serves to check a file without a service, so it succeeds if it cannot compare.
int DryRun(const Invocation& invocation, client::Client& client, const std::string& file,
           const std::vector<Named>& all) {
  std::vector<Object> rows;
  std::vector<Object> changes;
  bool reachable = true;
  std::string problem;
  for (const Named& named : all) {
    const char* action = "UNKNOWN";
    if (reachable) {
      const Result<const char*> compared = Compare(client, named, changes);
      if (compared.ok()) {
        action = *compared;
      } else {
        problem = named.name + ": " + compared.error().message;
        // Otherwise the other requests would time out too.
        reachable = !compared.error().field.empty();
      }
    }
    rows.push_back({{"namespace", named.name}, {"outcome", "READ"}, {"would", action}});
  }
  Object answer{
      {"imported", file}, {"namespaces", std::move(rows)}, {"changes", std::move(changes)}};
  if (!problem.empty()) {
    answer.push_back({"not_compared", problem});
  }
  Print(invocation.format, answer);
  return static_cast<int>(kDone);
}

int Import(const Invocation& invocation, const TransferOptions& options) {
  const auto all = ReadNamespaces(options.file);
  if (!all.ok()) {
    return Fail(invocation, all.error());
  }
  return WithClient(invocation, [&](client::Client& client) {
    if (options.dry_run) {
      return DryRun(invocation, client, options.file, *all);
    }
    std::vector<Object> rows;
    for (const Named& named : *all) {
      const auto outcome = Put(client, named);
      if (!outcome.ok()) {
        return Fail(invocation, outcome.error().WithContext(named.name));
      }
      rows.push_back({{"namespace", named.name}, {"outcome", *outcome}});
    }
    Print(invocation.format, {{"imported", options.file}, {"namespaces", std::move(rows)}});
    return static_cast<int>(kDone);
  });
}

}  // namespace

void AddNamespaceTransfer(CommandLine& line) {
  auto out = std::make_shared<TransferOptions>();
  line.OnService("namespace export", "",
                 "Export namespaces and their policies as JSON. It includes all namespaces that "
                 "you may use.")
      .Path("FILE", out->file, "File to write (standard output)")
      .Example("holdfast namespace export namespaces.json")
      .Exits({})
      .Run([out](const Invocation& invocation) { return Export(invocation, *out); });
  auto in = std::make_shared<TransferOptions>();
  line.OnService("namespace import", "",
                 "Create or update namespaces from an exported file. Namespaces that are not in "
                 "the file are unchanged. Safe to retry.")
      .Path("FILE", in->file, "File written by `namespace export` or `namespace list -o json`")
      .Required()
      .Flag("--dry-run", in->dry_run, "Change nothing, and show what would change")
      .Example("holdfast namespace import namespaces.json")
      .Exits({kOutcomeUnknown})
      .Run([in](const Invocation& invocation) { return Import(invocation, *in); });
}

}  // namespace holdfast::cli
