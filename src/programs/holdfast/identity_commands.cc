// The subcommands of `holdfast identity`, which manage the identities in the log.
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <absl/strings/ascii.h>
#include <absl/strings/str_split.h>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "admin/plan/identity_planners.h"
#include "client/connect/service.h"
#include "common/auth/token_hash.h"
#include "common/base/errors.h"
#include "common/base/id.h"
#include "common/base/status_macros.h"
#include "common/base/time_text.h"
#include "common/base/token_file.h"
#include "programs/holdfast/admin_command.h"
#include "programs/holdfast/identity_profile.h"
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
  bool force = false;
  bool dry_run = false;
};

using admin::IdentityCall;
using IdentityCommand = Result<int> (*)(const Invocation&, const IdentityOptions&);

// A change that at least one cluster has made.
struct SentChange {
  Object answer;
  Status complete;                     // It names the clusters that have not confirmed the change.
  std::vector<std::string> endpoints;  // The current ones, if the service has no regions.
};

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

Result<admin::RunResult> RunOnService(const Invocation& invocation, const IdentityOptions& options,
                                      admin::Planner& planner) {
  HF_ASSIGN_OR_RETURN(const auto workstation, OpenService(invocation));
  return workstation->Run(planner, RunOptionsOf(invocation, {}, options.dry_run));
}

Result<int> PreviewChange(const Invocation& invocation, const IdentityOptions& options,
                          IdentityCall call) {
  HF_ASSIGN_OR_RETURN(const client::IdentityRequest request, IdentityRequestOf(options));
  admin::IdentityPlanner planner({call, request});
  HF_ASSIGN_OR_RETURN(const admin::RunResult run, RunOnService(invocation, options, planner));
  return PrintSteps(invocation, run.preview);
}

// Regions with an external tier have identities and administrators of their own.
void NameOtherRegions(const Invocation& invocation, const admin::Facts& facts) {
  const auto& region = facts.clusters.front().region;
  if (!facts.has_regions() && region.ok() && region->status.regions.size() > 1) {
    PrintNotes(invocation, {"only the region " + region->status.region +
                            " was changed, so repeat the command in each other region"});
  }
}

Result<SentChange> SendChange(const Invocation& invocation, const IdentityOptions& options,
                              IdentityCall call) {
  HF_ASSIGN_OR_RETURN(const client::IdentityRequest request, IdentityRequestOf(options));
  admin::IdentityPlanner planner({call, request});
  HF_ASSIGN_OR_RETURN(const admin::RunResult run, RunOnService(invocation, options, planner));
  const Result<client::IdentityResult> result = planner.result();
  const Status complete = planner.CheckComplete();
  if (!result.ok()) {
    return complete.ok() ? result.error() : complete.error();
  }
  NameOtherRegions(invocation, run.facts);
  SentChange sent{IdentityFields(result->identity, invocation.format), complete,
                  run.facts.has_regions() ? invocation.connection.endpoints
                                          : run.facts.clusters.front().endpoints};
  sent.answer.push_back({"changed", result->changed});
  return sent;
}

Result<int> PrintChange(const Invocation& invocation, const SentChange& sent) {
  HF_RETURN_IF_ERROR(sent.complete);
  Print(invocation.format, sent.answer);
  return static_cast<int>(kDone);
}

template <IdentityCall kCall>
Result<int> RunIdentityChange(const Invocation& invocation, const IdentityOptions& options) {
  if (options.dry_run) {
    return PreviewChange(invocation, options, kCall);
  }
  HF_ASSIGN_OR_RETURN(SentChange sent, SendChange(invocation, options, kCall));
  if (kCall == IdentityCall::kImport) {
    HF_RETURN_IF_ERROR(IdentityProfile::Adopt(invocation.connection, options.request.name));
    sent.answer.push_back({"next", "delete its [[identity]] table, which has no effect any more"});
  }
  return PrintChange(invocation, sent);
}

// Returns an empty string if the identity gets no token, or a dry run would have to create one.
Result<std::string> ChooseToken(const IdentityOptions& options, const IdentityProfile& profile) {
  if (options.no_token || (options.dry_run && !options.token_from.has_value())) {
    return std::string();
  }
  Result<std::string> token =
      options.token_from.has_value() ? ReadTokenFile(*options.token_from) : profile.PrepareToken();
  if (token.ok() && !auth::IsToken(*token)) {
    return InvalidArgument("--token-from", auth::kTokenRule, "the token is not valid");
  }
  return token;
}

// Sends a change that comes with a token, and writes the profile.
template <IdentityCall kCall>
Result<int> RunChangeWithToken(const Invocation& invocation, const IdentityOptions& given) {
  IdentityOptions options = given;
  HF_ASSIGN_OR_RETURN(
      const IdentityProfile profile,
      IdentityProfile::Open(invocation.connection, options.request.name, options.out));
  if (!options.token_from.has_value() && kCall == IdentityCall::kAdd &&
      cluster::Exists(profile.token_file())) {
    options.token_from = profile.token_file();
  }
  HF_ASSIGN_OR_RETURN(const std::string token, ChooseToken(options, profile));
  if (!token.empty()) {
    options.request.token_sha256 = auth::FormatTokenHash(auth::HashOfToken(token));
  }
  if (options.dry_run) {
    return PreviewChange(invocation, options, kCall);
  }
  Result<SentChange> sent = SendChange(invocation, options, kCall);
  if (!sent.ok()) {
    const Error& error = sent.error();
    if (ExitCodeOf(error) == kUsage || ExitCodeOf(error) == kNotPermitted) {
      profile.Abort();
    }
    return admin::IsRevokedToken(error) && options.token_from == profile.token_file().string()
               ? AlreadyExistsError(*options.token_from +
                                    " was revoked: delete that file to get a new token")
               : error;
  }
  Connection connection = invocation.connection;
  connection.endpoints = sent->endpoints;
  HF_RETURN_IF_ERROR(profile.Commit(connection, token, sent->complete.ok()));
  Object& answer = sent->answer;
  answer.push_back({"token_id", options.request.token_sha256.substr(0, auth::kTokenIdDigits)});
  answer.push_back({"profile", profile.Describe(connection)});
  if (kCall == IdentityCall::kAddToken) {
    answer.push_back({"next",
                      "give the clients the new token, and then run `holdfast identity revoke` for "
                      "the old one"});
  }
  return PrintChange(invocation, *sent);
}

Result<int> RunIdentitySync(const Invocation& invocation, const IdentityOptions& options) {
  admin::SyncPlanner planner(options.source, options.force, ToHex(RandomId()));
  HF_ASSIGN_OR_RETURN(const admin::RunResult run, RunOnService(invocation, options, planner));
  if (options.dry_run) {
    return PrintSteps(invocation, run.preview);
  }
  Print(invocation.format, {{"copied_from", options.source}});
  return static_cast<int>(kDone);
}

Result<int> RunIdentityList(const Invocation& invocation, const IdentityOptions& options) {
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
  Print(invocation.format, {{"identities", std::move(rows)}});
  return static_cast<int>(kDone);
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
    const Result<int> code = command(invocation, *options);
    return code.ok() ? *code : Fail(invocation, code.error());
  };
}

Verb AddIdentityChange(CommandLine& line, IdentityOptions& options, const char* path,
                       const char* purpose) {
  return line.OnService(path, "", purpose)
      .Text("NAME", options.request.name, "Name of the identity")
      .Required()
      .Text("--reason", options.request.reason, "Why; recorded in the audit log")
      .Flag("--dry-run", options.dry_run, kDryRunHelp);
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
      .Run(IdentityActionOf(options, RunChangeWithToken<IdentityCall::kAddToken>));
  AddIdentityChange(line, *options, "identity revoke",
                    "Revoke a token for good. The identity keeps its locks and its other tokens.")
      .Text("ID", options->request.token_sha256,
            "ID of the token, as `holdfast identity list` shows it, or its SHA-256")
      .Required()
      .Example("holdfast identity revoke billing 3f2a9c1b7d40")
      .Exits({kOutcomeUnknown})
      .Run(IdentityActionOf(options, RunIdentityChange<IdentityCall::kRevokeToken>));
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
      .Run(IdentityActionOf(options, RunChangeWithToken<IdentityCall::kAdd>));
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
      .Run(IdentityActionOf(options, RunIdentityChange<IdentityCall::kSet>));
  AddTokenCommands(line, options);
  AddIdentityChange(line, *options, "identity remove",
                    "Revoke all tokens of an identity, and deny its name to client certificates. "
                    "Its locks stay until they expire.")
      .Example("holdfast identity remove billing")
      .Exits({kOutcomeUnknown})
      .Run(IdentityActionOf(options, RunIdentityChange<IdentityCall::kRemove>));
  AddIdentityChange(line, *options, "identity import",
                    "Move an identity from the configuration file into the log, with its rights, "
                    "tokens and locks.")
      .Example("holdfast identity import billing")
      .Exits({kOutcomeUnknown})
      .Run(IdentityActionOf(options, RunIdentityChange<IdentityCall::kImport>));
  line.OnService(
          "identity sync", "",
          "Give all regions and the global cluster the identities of one of them, as after "
          "a restore. It shows each change first, and refuses a source that lacks a change which "
          "another cluster has.")
      .Text("--from", options->source, "The region whose identities are right, or global")
      .Required()
      .Flag("--force", options->force,
            "Undo the changes that the source lacks, and revoke their tokens for good")
      .Flag("--dry-run", options->dry_run, kDryRunHelp)
      .Example("holdfast identity sync --from frankfurt")
      .Exits({kOutcomeUnknown})
      .Run(IdentityActionOf(options, RunIdentitySync));
}

}  // namespace holdfast::cli
