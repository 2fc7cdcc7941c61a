// The subcommands of `holdfast identity`, which manage the identities in the log.
#include <algorithm>
#include <functional>
#include <future>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <absl/strings/ascii.h>
#include <absl/strings/str_split.h>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "client/connect/service.h"
#include "common/auth/token_hash.h"
#include "common/base/check.h"
#include "common/base/errors.h"
#include "common/base/status_macros.h"
#include "common/base/time_text.h"
#include "common/base/token_file.h"
#include "programs/holdfast/identity_profile.h"
#include "programs/holdfast/region_identities.h"
#include "programs/holdfast/verbs.h"
#include "service/core/identities/messages.h"

namespace holdfast::cli {
namespace {

struct IdentityOptions {
  client::IdentityRequest request;
  std::vector<std::string> namespaces;
  std::vector<std::string> lock_prefixes;
  std::vector<std::string> look_prefixes;
  bool all_namespaces = false;
  bool allow_all = false;
  std::string out;
  std::string source;
  std::optional<std::string> token_from;
  bool no_token = false;
  bool removed = false;
};

using IdentityMethod =
    Result<client::IdentityResult> (client::Client::*)(const client::IdentityRequest&);

// The clusters that a command changes.
struct Targets {
  ClusterClients clusters;
  Status incomplete = {};  // It names those that have not confirmed a change that others have.
};
using IdentityCommand = Result<Object> (*)(const Invocation&, Targets&, const IdentityOptions&);

// An empty value, as from an unset shell variable, must not mean that there is no limit.
Result<client::IdentityRequest> IdentityRequestOf(const IdentityOptions& options) {
  client::IdentityRequest request = options.request;
  std::vector<std::string> namespaces;
  for (const std::string& list : options.namespaces) {
    for (const absl::string_view name : absl::StrSplit(list, ',')) {
      namespaces.emplace_back(absl::StripAsciiWhitespace(name));
    }
  }
  std::vector<client::CallerInfo::Right> allow;
  for (const bool may_lock : {true, false}) {
    for (const std::string& prefix : may_lock ? options.lock_prefixes : options.look_prefixes) {
      if (prefix.empty()) {
        return InvalidArgument("--allow", "a prefix, or * for all names", "a prefix is empty");
      }
      allow.push_back({prefix == "*" ? "" : prefix, may_lock});
    }
  }
  if ((options.all_namespaces && !namespaces.empty()) || (options.allow_all && !allow.empty())) {
    return InvalidArgument("options", "a list, or the flag that removes it",
                           "a limit cannot be both set and removed");
  }
  if (options.all_namespaces || !namespaces.empty()) {
    request.namespaces = std::move(namespaces);
  }
  if (options.allow_all || !allow.empty()) {
    request.allow = std::move(allow);
  }
  return request;
}

// Text has one cell for each list, so that identities fit into a table.
Object IdentityFields(const client::IdentityInfo& identity, Format format) {
  Object fields = {{"name", identity.caller.principal},
                   {"source", identity.in_file ? "file" : "log"},
                   {"role", identity.removed ? "removed" : identity.caller.role}};
  std::vector<Object> rows;
  std::vector<std::string> cells;
  const auto end_list = [&](const char* key, const char* if_empty) {
    const std::string text =
        cells.empty() && !identity.removed ? if_empty : fmt::format("{}", fmt::join(cells, ","));
    fields.push_back({key, format == Format::kJson ? Value(rows) : Value(text)});
    rows.clear();
    cells.clear();
  };
  for (const std::string& name : identity.caller.namespaces) {
    rows.push_back({{"name", name}});
    cells.push_back(name);
  }
  end_list("namespaces", "*");
  for (const client::CallerInfo::Right& right : identity.caller.allow) {
    rows.push_back({{"prefix", right.prefix}, {"may_lock", right.may_lock}});
    cells.push_back((right.may_lock ? "lock:" : "look:") + right.prefix);
  }
  end_list("allow", "*");
  for (const client::IdentityInfo::Token& token : identity.tokens) {
    rows.push_back(
        {{"id", token.id},
         {"added_at", token.added_at.has_value() ? FormatRfc3339(*token.added_at) : ""}});
    cells.push_back(token.id);
  }
  end_list("tokens", "none");
  fields.push_back({"scripts", identity.scripts});
  fields.push_back({"any_address", identity.any_address});
  return fields;
}

bool IsRevokedToken(const Error& error) {
  return error.code == ErrorCode::kAlreadyExists && error.field == "token";
}

// Calls `send` for all clusters at once, so that a lost region delays no revocation. A cluster that
// does not know the identity counts as done if `may_be_unknown` is set. Fails if no cluster has
// made the change.
template <typename T>
Result<T> SendToAll(Targets& targets, bool may_be_unknown,
                    const std::function<Result<T>(client::Client&)>& send) {
  std::vector<std::future<Result<T>>> pending;
  pending.reserve(targets.clusters.size());
  for (const ClusterClient& cluster : targets.clusters) {
    pending.push_back(std::async(std::launch::async, send, std::ref(*cluster.client)));
  }
  std::optional<Result<T>> best;
  std::vector<std::string> failures;
  bool is_uncertain = false;
  for (std::size_t i = 0; i < pending.size(); ++i) {
    Result<T> result = pending[i].get();
    const ExitCode code = result.ok() ? kDone : ExitCodeOf(result.error());
    if (!result.ok() && !(may_be_unknown && result.error().code == ErrorCode::kNotFound)) {
      failures.push_back(targets.clusters[i].name + " (" + result.error().message + ")");
      is_uncertain = is_uncertain || code == kUnavailable || code == kOutcomeUnknown;
    }
    if (!best.has_value() || (result.ok() && !best->ok())) {
      best = std::move(result);
    }
  }
  HF_CHECK(best.has_value(), "there is a cluster");
  if (pending.size() > 1 && (best->ok() ? !failures.empty() : is_uncertain)) {
    const Error error = UnknownOutcomeError(
        fmt::format("the change is not confirmed by {}", fmt::join(failures, ", nor by ")));
    targets.incomplete = error;
    return best->ok() ? *best : error;
  }
  return *best;
}

template <IdentityMethod kMethod>
Result<Object> SendIdentityChange(const Invocation& invocation, Targets& targets,
                                  const IdentityOptions& options) {
  HF_ASSIGN_OR_RETURN(const client::IdentityRequest request, IdentityRequestOf(options));
  std::mutex mutex;
  std::vector<client::Client*> changed;
  Status revoked;
  const auto send = [&](client::Client& client) -> Result<client::IdentityResult> {
    auto sent = (client.*kMethod)(request);
    const std::lock_guard lock(mutex);
    if (sent.ok() && sent->changed) {
      changed.push_back(&client);
    } else if (!sent.ok() && IsRevokedToken(sent.error())) {
      revoked = sent.error();
    }
    return sent;
  };
  const bool takes_away =
      kMethod == &client::Client::RemoveIdentity || kMethod == &client::Client::RevokeToken;
  const auto result = SendToAll<client::IdentityResult>(targets, takes_away, send);
  // A newer cluster has never heard of the revocation, and must not keep the token.
  for (client::Client* client : revoked.ok() ? std::vector<client::Client*>() : changed) {
    const bool has_created = kMethod == &client::Client::AddIdentity && !request.update;
    HF_RETURN_IF_ERROR(has_created ? client->RemoveIdentity(request)
                                   : client->RevokeToken(request));
  }
  HF_RETURN_IF_ERROR(revoked);
  HF_RETURN_IF_ERROR(result);
  Object answer = IdentityFields(result->identity, invocation.format);
  answer.push_back({"changed", !changed.empty()});
  return answer;
}

// Sends a change that comes with a token, and writes the profile.
Result<Object> SendWithToken(const Invocation& invocation, Targets& targets,
                             IdentityOptions options, bool is_rotation) {
  HF_ASSIGN_OR_RETURN(
      const IdentityProfile profile,
      IdentityProfile::Open(invocation.connection, options.request.name, options.out));
  if (!options.token_from.has_value() && !is_rotation && cluster::Exists(profile.token_file())) {
    options.token_from = profile.token_file();
  }
  std::string token;
  if (!options.no_token) {
    HF_ASSIGN_OR_RETURN(token, options.token_from.has_value() ? ReadTokenFile(*options.token_from)
                                                              : profile.PrepareToken());
    if (!auth::IsToken(token)) {
      return InvalidArgument("--token-from", auth::kTokenRule, "the token is not valid");
    }
    options.request.token_sha256 = auth::FormatTokenHash(auth::HashOfToken(token));
  }
  Result<Object> answer =
      is_rotation ? SendIdentityChange<&client::Client::AddToken>(invocation, targets, options)
                  : SendIdentityChange<&client::Client::AddIdentity>(invocation, targets, options);
  if (!answer.ok()) {
    const Error& error = answer.error();
    if (ExitCodeOf(error) == kUsage || ExitCodeOf(error) == kNotPermitted) {
      profile.Abort();
    }
    return IsRevokedToken(error) && options.token_from == profile.token_file().string()
               ? AlreadyExistsError(*options.token_from +
                                    " was revoked: delete that file to get a new token")
               : error;
  }
  HF_RETURN_IF_ERROR(profile.Commit(invocation.connection, token, targets.incomplete.ok()));
  answer->push_back({"token_id", options.request.token_sha256.substr(0, auth::kTokenIdDigits)});
  answer->push_back({"profile", profile.Describe(invocation.connection)});
  return answer;
}

Result<Object> RunIdentityAdd(const Invocation& invocation, Targets& targets,
                              const IdentityOptions& options) {
  return SendWithToken(invocation, targets, options, /*is_rotation=*/false);
}

Result<Object> RunIdentityRotate(const Invocation& invocation, Targets& targets,
                                 const IdentityOptions& options) {
  HF_ASSIGN_OR_RETURN(Object answer,
                      SendWithToken(invocation, targets, options, /*is_rotation=*/true));
  answer.push_back(
      {"next",
       "give the clients the new token, and then run `holdfast identity revoke` for the old one"});
  return answer;
}

Result<Object> RunIdentityImport(const Invocation& invocation, Targets& targets,
                                 const IdentityOptions& options) {
  HF_ASSIGN_OR_RETURN(Object answer, SendIdentityChange<&client::Client::ImportIdentity>(
                                         invocation, targets, options));
  HF_RETURN_IF_ERROR(IdentityProfile::Adopt(invocation.connection, options.request.name));
  answer.push_back({"next", "delete its [[identity]] table, which has no effect any more"});
  return answer;
}

Result<Object> RunIdentitySync(const Invocation& /*invocation*/, Targets& targets,
                               const IdentityOptions& options) {
  const auto source = std::ranges::find(targets.clusters, options.source, &ClusterClient::name);
  if (source == targets.clusters.end() || options.source.empty()) {
    return InvalidArgument("--from", "a region of the profile, or global",
                           "there is no region named " + options.source);
  }
  HF_ASSIGN_OR_RETURN(const IdentityList wanted, ListAllIdentities(*source->client));
  HF_RETURN_IF_ERROR(SendToAll<bool>(targets, false, [&](client::Client& client) -> Result<bool> {
    HF_RETURN_IF_ERROR(CopyIdentities(wanted, client, /*only_missing=*/false));
    return true;
  }));
  return Object{{"copied_from", options.source}};
}

Result<Object> RunIdentityList(const Invocation& invocation, Targets& /*targets*/,
                               const IdentityOptions& options) {
  HF_ASSIGN_OR_RETURN(const auto client, Connect(invocation.connection));
  std::vector<Object> rows;
  client::SearchPage<client::IdentityInfo> page;
  do {
    HF_ASSIGN_OR_RETURN(
        page, client->ListIdentities(options.request.name, options.removed, page.next_page_token));
    for (const client::IdentityInfo& identity : page.rows) {
      rows.push_back(IdentityFields(identity, invocation.format));
    }
  } while (!page.next_page_token.empty());
  return Object{{"identities", std::move(rows)}};
}

Action IdentityActionOf(const std::shared_ptr<IdentityOptions>& options, IdentityCommand command) {
  return [options, command](const Invocation& invocation) {
    // Every command has this option, and to ignore it here would give access to all namespaces.
    for (const std::string& word : invocation.words) {
      if (word.starts_with("-n") || word.substr(0, word.find('=')) == "--namespace") {
        return Fail(invocation, InvalidArgument("--namespace", "--namespaces",
                                                "to limit an identity, pass --namespaces"));
      }
    }
    Result<ClusterClients> clusters = ConnectToAllClusters(invocation.connection);
    if (!clusters.ok()) {
      return Fail(invocation, clusters.error());
    }
    Targets targets{std::move(*clusters)};
    const Result<Object> answer = command(invocation, targets, *options);
    if (!answer.ok() || !targets.incomplete.ok()) {
      return Fail(invocation, answer.ok() ? targets.incomplete.error() : answer.error());
    }
    Print(invocation.format, *answer);
    return static_cast<int>(kDone);
  };
}

Verb AddIdentityChange(CommandLine& line, IdentityOptions& options, const char* path,
                       const char* purpose) {
  return line.OnService(path, "", purpose)
      .Text("NAME", options.request.name, "Name of the identity")
      .Required()
      .Text("--reason", options.request.reason, "Why; recorded in the audit log");
}

Verb WithRightsOptions(Verb verb, IdentityOptions& options) {
  return verb
      .Choice("--role", options.request.role, {"reader", "user", "admin"},
              "Role; a new identity is a user")
      .Texts("--namespaces", options.namespaces,
             "The only namespaces that it may use, separated by commas")
      .Texts("--allow", options.lock_prefixes,
             "A prefix of the only locks and pools that it may use; can be repeated")
      .Texts("--allow-read", options.look_prefixes,
             "A prefix of those that it may only read, or * for all; can be repeated")
      .Flag("--scripts,!--no-scripts", options.request.scripts,
            "Whether it may send the Lua scripts of Redis locks")
      .Flag("--any-address,!--no-any-address", options.request.any_address,
            "Whether it may delete its Redis locks from any address");
}

Verb WithProfileOptions(Verb verb, IdentityOptions& options) {
  return verb
      .Path("--out", options.out,
            "Folder of the profile (clients/NAME in a cluster's admin folder, otherwise ./NAME)")
      .Path("--token-from", options.token_from, "File with a token to use instead of a new one");
}

void AddTokenCommands(CommandLine& line, const std::shared_ptr<IdentityOptions>& options) {
  const Verb rotate = AddIdentityChange(line, *options, "identity rotate",
                                        "Give an identity a further token, and write it to the "
                                        "profile. Its old tokens work until you revoke them.");
  WithProfileOptions(rotate, *options)
      .Example("holdfast identity rotate billing")
      .Exits({kOutcomeUnknown})
      .Run(IdentityActionOf(options, RunIdentityRotate));
  AddIdentityChange(line, *options, "identity revoke",
                    "Revoke a token for good. The identity keeps its locks and its other tokens.")
      .Text("ID", options->request.token_sha256,
            "ID of the token, as `holdfast identity list` shows it, or its SHA-256")
      .Required()
      .Example("holdfast identity revoke billing 3f2a9c1b7d40")
      .Exits({kOutcomeUnknown})
      .Run(IdentityActionOf(options, SendIdentityChange<&client::Client::RevokeToken>));
}

}  // namespace

void AddIdentityCommands(CommandLine& line) {
  line.DescribeGroup("identity", "Servers and agents",
                     "Give applications access, and take it away. With a region's profile, each "
                     "change goes to all regions.");
  const auto options = std::make_shared<IdentityOptions>();
  const Verb add =
      AddIdentityChange(line, *options, "identity add",
                        "Create an identity with a token, and write a profile for its clients. A "
                        "repeated command uses the token in that profile, and changes nothing.");
  WithProfileOptions(WithRightsOptions(add, *options), *options)
      .Flag("--no-token", options->no_token, "Admit only client certificates with this name")
      .Flag("--update", options->request.update,
            "If the identity exists, replace all its rights and add the token")
      .Example("holdfast identity add billing --namespaces payments")
      .Exits({kOutcomeUnknown})
      .Run(IdentityActionOf(options, RunIdentityAdd));
  line.OnService(
          "identity list", "",
          "List the identities with their rights and the IDs of their tokens, the oldest first.")
      .Text("PREFIX", options->request.name, "List only names that begin with this text")
      .Flag("--removed", options->removed, "Also list the names that were removed")
      .Example("holdfast identity list")
      .Exits({})
      .Run(IdentityActionOf(options, RunIdentityList));
  const Verb set =
      AddIdentityChange(line, *options, "identity set",
                        "Change the given rights of an identity. A list replaces the old one.");
  WithRightsOptions(set, *options)
      .Flag("--all-namespaces", options->all_namespaces, "Remove the limit of --namespaces")
      .Flag("--allow-all", options->allow_all, "Remove the limits of --allow and --allow-read")
      .Example("holdfast identity set billing --allow invoices/ --allow-read stock/")
      .Exits({kOutcomeUnknown})
      .Run(IdentityActionOf(options, SendIdentityChange<&client::Client::SetIdentity>));
  AddTokenCommands(line, options);
  AddIdentityChange(line, *options, "identity remove",
                    "Revoke all tokens of an identity, and deny its name to client certificates. "
                    "Its locks stay until they expire.")
      .Example("holdfast identity remove billing")
      .Exits({kOutcomeUnknown})
      .Run(IdentityActionOf(options, SendIdentityChange<&client::Client::RemoveIdentity>));
  AddIdentityChange(line, *options, "identity import",
                    "Move an identity from the configuration file into the log, with its rights, "
                    "tokens and locks.")
      .Example("holdfast identity import billing")
      .Exits({kOutcomeUnknown})
      .Run(IdentityActionOf(options, RunIdentityImport));
  line.OnService(
          "identity sync", "",
          "Give all regions and the global cluster the identities of one of them, as after "
          "a restore. It removes other identities from their logs, and revokes other tokens.")
      .Text("--from", options->source, "The region whose identities are right, or global")
      .Required()
      .Example("holdfast identity sync --from frankfurt")
      .Exits({kOutcomeUnknown})
      .Run(IdentityActionOf(options, RunIdentitySync));
}

}  // namespace holdfast::cli
