// The subcommands for operators. Each sends a request to the API and prints the response.
#include <filesystem>
#include <map>

#include <fmt/core.h>

#include "common/base/clock.h"
#include "common/base/errors.h"
#include "common/base/overloaded.h"
#include "orders/admin/compare.h"
#include "orders/core/audit_log.h"
#include "orders/core/consistency.h"
#include "programs/orders/admin_flags.h"
#include "programs/orders/commands.h"

namespace holdfast::orders {
namespace {

struct AdminOptions {
  AdminFlags flags;
  std::string subject;
  std::string mirror;
  std::string mirror_token_file;
  std::optional<std::uint64_t> limit;
  std::string reason;
  std::string key;
  std::string principal;
  std::string destination;
  std::string since;
  std::string until;
  bool items = false;
  bool dry_run = false;
  bool resume = false;
  bool fail = false;
  bool resend = false;
};
using Purpose = ServiceHost::Purpose;
using AdminAction = int (*)(const cli::Invocation&, const AdminOptions&, const AdminClient&);

cli::Value ToValue(const Json& json);

cli::Object ToFields(const Json& json) {
  cli::Object fields;
  if (const auto* object = json.As<JsonObject>()) {
    for (const auto& [name, value] : object->members) {
      // A list of shards is left out. A table would show only its length, which looks like a shard
      // number.
      if (name != "shards" || value.As<JsonArray>() == nullptr) {
        fields.push_back({name, ToValue(value)});
      }
    }
  }
  return fields;
}

cli::Value ToValue(const Json& json) {
  return std::visit(
      Overloaded{[](std::nullptr_t) { return cli::Value(""); },
                 [](const json::JsonNumber& number) {
                   const char* text = number.text.c_str();
                   return number.text.find('.') == std::string::npos
                              ? cli::Value(std::strtol(text, nullptr, 10))
                              : cli::Value(std::strtod(text, nullptr));
                 },
                 [](const JsonArray& array) {
                   std::vector<cli::Object> list(array.size());
                   std::transform(array.begin(), array.end(), list.begin(), ToFields);
                   return cli::Value(std::move(list));
                 },
                 [&](const JsonObject& /*object*/) { return cli::Value(ToFields(json)); },
                 [](const auto& plain) { return cli::Value(plain); }},
      json.data);
}

struct ListedDestinations {
  Verbatim rows{"[]"};
  static void Fields(auto& self, auto& io) { io.Maybe("destinations", self.rows); }
};

int RunList(const cli::Invocation& invocation, const AdminOptions& options,
            const AdminClient& client) {
  if (options.subject == "destinations") {
    const auto status = client.Read<ListedDestinations>("/v1/status");
    return status.ok() ? Show(invocation, ToJson(*status)) : Fail(invocation, status.error());
  }
  const std::string list =
      options.subject.empty() ? "attention" : fetch::PercentEncode(options.subject);
  const std::string only = options.destination.empty()
                               ? ""
                               : "&destination=" + fetch::PercentEncode(options.destination);
  return Show(invocation, client.Get(fmt::format("/v1/lists/{}?limit={}{}", list,
                                                 options.limit.value_or(100), only)));
}

int RunShow(const cli::Invocation& invocation, const AdminOptions& options,
            const AdminClient& client) {
  if (options.subject.empty() == options.key.empty()) {
    return Fail(invocation, InvalidArgument("id", "48 hexadecimal digits",
                                            "give either an id or --idempotency-key"));
  }
  const std::string principal =
      options.principal.empty() ? "" : "&principal=" + fetch::PercentEncode(options.principal);
  const Result<std::string> json = client.Get(
      options.key.empty()
          ? "/v1/operations/" + fetch::PercentEncode(options.subject)
          : "/v1/operations?idempotency_key=" + fetch::PercentEncode(options.key) + principal);
  const int code = Show(invocation, json);
  const Result<Json> parsed = json.ok() ? json::ParseJson(*json) : json.error();
  // A table cannot show a list inside a row, so the attempts get a table of their own.
  if (parsed.ok() && invocation.format == cli::Format::kText) {
    std::vector<AuditRow> evidence;
    JsonIn(*parsed).Maybe("evidence", evidence);
    std::vector<Attempt> attempts;
    for (const AuditRow& row : evidence) {
      attempts.insert(attempts.end(), row.attempts.begin(), row.attempts.end());
    }
    Show(invocation, JsonOut().Maybe("attempts", attempts).Take());
  }
  return code;
}

int RunReconcile(const cli::Invocation& invocation, const AdminOptions& options,
                 const AdminClient& client) {
  return Show(
      invocation,
      client.Post("/v1/reconcile",
                  JsonOut().Maybe("limit", options.limit)("dry_run", options.dry_run).Take()));
}

struct Resolved {
  State state = State::kPending;
  static void Fields(auto& self, auto& io) { io("state", self.state); }
};

struct ListedOperations {
  struct Row {
    std::string id;
    static void Fields(auto& self, auto& io) { io("id", self.id); }
  };
  std::vector<Row> rows;
  static void Fields(auto& self, auto& io) { io("rows", self.rows); }
};

// Fails all operations on the list `restored`. One that its caller has repeated meanwhile stays
// committed.
int FailRestored(const cli::Invocation& invocation, const AdminOptions& options,
                 const AdminClient& client) {
  if (!options.fail) {
    return Fail(invocation,
                InvalidArgument("action", "--fail",
                                "restored operations can only be resumed one by one, by their ID"));
  }
  const std::string body = JsonOut()("reason", options.reason)("action", "fail").Take();
  std::map<State, std::int64_t> results;
  for (bool more = true; more;) {
    const auto list = client.Read<ListedOperations>("/v1/lists/restored?limit=1000");
    if (!list.ok()) {
      return Fail(invocation, list.error());
    }
    for (const ListedOperations::Row& row : list->rows) {
      const Result<std::string> json = client.Post("/v1/operations/" + row.id + "/resolve", body);
      if (!json.ok()) {
        return Fail(invocation, json.error());
      }
      const Result<Resolved> now = FromJson<Resolved>(*json);
      if (!now.ok() || now->state < State::kCommitted) {
        return Fail(invocation, now.ok() ? UnknownOutcomeError("the operation " + row.id +
                                                               " has not ended: try again")
                                         : now.error());
      }
      ++results[now->state];
    }
    more = !list->rows.empty();
  }
  return Show(
      invocation,
      JsonOut()("failed", results[State::kFailed])("committed", results[State::kCommitted]).Take());
}

int RunResolve(const cli::Invocation& invocation, const AdminOptions& options,
               const AdminClient& client) {
  if (options.resume + options.fail + options.resend != 1) {
    return Fail(
        invocation,
        InvalidArgument("action", "one of them",
                        "pass --resume or --fail for an operation, or --resend for events"));
  }
  if (options.subject == "restored") {
    return FailRestored(invocation, options, client);
  }
  const std::string id = fetch::PercentEncode(SplitKey(options.subject).first);
  JsonOut body;
  body("reason", options.reason).Maybe("destination", options.destination);
  if (options.resend) {
    return Show(invocation, client.Post("/v1/events/" + id + "/resend", body.Take()));
  }
  const Result<std::string> json = client.Post(
      "/v1/operations/" + id + "/resolve", body("action", options.fail ? "fail" : "go_on").Take());
  if (!json.ok()) {
    return Fail(invocation, json.error());
  }
  const Result<Resolved> now = FromJson<Resolved>(*json);
  if (!now.ok()) {
    return Fail(invocation, now.error());
  }
  const bool too_late = options.fail && now->state == State::kCommitted;
  if (too_late) {
    cli::PrintError(
        cli::Format::kText,
        AlreadyExistsError(
            "the operation was committed before it could be failed, and stays committed"));
  }
  return Show(invocation, json,
              now->state < State::kCommitted ? cli::kOutcomeUnknown
              : too_late                     ? cli::kNotAcquired
                                             : cli::kDone);
}

int RunCheck(const cli::Invocation& invocation, const AdminOptions& options,
             const AdminClient& client) {
  const Result<ConsistencyReport> report = client.Read<ConsistencyReport>("/v1/books");
  const bool with_items = options.items || invocation.format == cli::Format::kJson;
  return report.ok() ? Show(invocation, DescribeReport(*report, with_items).Take(),
                            report->balanced ? cli::kDone : cli::kDamaged)
                     : Fail(invocation, report.error());
}

int RunBackup(const cli::Invocation& invocation, const AdminOptions& options,
              const AdminClient& client) {
  std::error_code ignored;
  const std::string folder = std::filesystem::absolute(options.subject, ignored);
  return Show(invocation, client.Post("/v1/backup", JsonOut()("folder", folder).Take()));
}

struct Replayed {
  std::int64_t events = 0;
  std::string next;
  static void Fields(auto& self, auto& io) {
    io("replayed", self.events).Maybe("next_page", self.next);
  }
};

int RunReplay(const cli::Invocation& invocation, const AdminOptions& options,
              const AdminClient& client) {
  // The list must have an end, or a busy service would keep adding to it.
  const std::string until =
      options.until.empty() ? TimeText(WallNow() + Seconds(1)) : options.until;
  Replayed all;
  do {
    JsonOut body;
    body("reason", options.reason).Maybe("since", options.since)("until", until);
    body.Maybe("destination", options.destination);
    const Result<std::string> json =
        client.Post("/v1/events/replay", body.Maybe("page", all.next).Take());
    if (!json.ok()) {
      return Fail(invocation, json.error());
    }
    const Result<Replayed> page = FromJson<Replayed>(*json);
    if (!page.ok()) {
      return Fail(invocation, page.error());
    }
    all = {all.events + page->events, page->next};
  } while (!all.next.empty());
  return Show(invocation, ToJson(all));
}

Result<std::string> PostToDestination(const AdminClient& client, const AdminOptions& options,
                                      const char* action) {
  return client.Post(
      fmt::format("/v1/destinations/{}/{}", fetch::PercentEncode(options.subject), action),
      JsonOut()("reason", options.reason).Take());
}

int RunResumeDestination(const cli::Invocation& invocation, const AdminOptions& options,
                         const AdminClient& client) {
  return Show(invocation, PostToDestination(client, options, "resume"));
}

int RunDropDestination(const cli::Invocation& invocation, const AdminOptions& options,
                       const AdminClient& client) {
  return Show(invocation, PostToDestination(client, options, "drop"));
}

int RunResumeExpiry(const cli::Invocation& invocation, const AdminOptions& options,
                    const AdminClient& client) {
  return Show(invocation,
              client.Post("/v1/expiry/resume", JsonOut()("reason", options.reason).Take()));
}

int RunDemote(const cli::Invocation& invocation, const AdminOptions& options,
              const AdminClient& client) {
  return Show(invocation, client.Post("/v1/demote", JsonOut()("reason", options.reason).Take()));
}

// Adds a subcommand that runs `action` with a client of the service or the store.
cli::Verb AddCommand(cli::CommandLine& line, const std::shared_ptr<AdminOptions>& options,
                     const char* name, const char* purpose, Purpose to, AdminAction action) {
  cli::Verb command = line.Local(name, kAdminChapter, purpose);
  options->flags.AddTo(command);
  command.Run([options, to, action](const cli::Invocation& invocation) {
    const Result<AdminClient> client =
        options->flags.MakeClient(options->dry_run ? Purpose::kInspect : to);
    return client.ok() ? action(invocation, *options, *client) : Fail(invocation, client.error());
  });
  return command;
}

void AddStoreCommands(cli::CommandLine& line, const std::shared_ptr<AdminOptions>& options) {
  const char* reason_help = "Reason for the audit log";
  AddCommand(
      line, options, "backup",
      "Write a consistent copy of the embedded store into a new folder on the service's host. The "
      "service keeps running.",
      Purpose::kInspect, RunBackup)
      .Path("FOLDER", options->subject, "The folder to create; it can be used as a data directory")
      .Required()
      .Example("holdfast-orders backup /var/lib/holdfast-orders/backup-2026-01-31")
      .Exits({cli::kOutcomeUnknown});
  AddCommand(line, options, "replay",
             "Send the events of a range of time again, with the same ids.", Purpose::kChange,
             RunReplay)
      .Text("--since", options->since,
            "First time to include: a date, or a time in RFC 3339 (the beginning)")
      .Text("--until", options->until, "First time to leave out (now)")
      .Text("--destination", options->destination, "Send only to this destination (all)")
      .Text("--reason", options->reason, reason_help)
      .Required()
      .Example("holdfast-orders replay --since 2026-01-31 --reason 'the warehouse lost a day'")
      .Exits({cli::kOutcomeUnknown});
  AddCommand(line, options, "resume-expiry",
             "Let reservations expire again after a restore or a promotion.", Purpose::kChange,
             RunResumeExpiry)
      .Text("--reason", options->reason, reason_help)
      .Required()
      .Example("holdfast-orders resume-expiry --reason 'the paid reservations are confirmed'")
      .Exits({cli::kOutcomeUnknown});
  AddCommand(
      line, options, "demote",
      "Stop a home from taking orders, because its mirror replaces it. All of its instances stop "
      "within about a second.",
      Purpose::kMaintain, RunDemote)
      .Text("--reason", options->reason, reason_help)
      .Required()
      .Example("holdfast-orders demote --reason 'the mirror was promoted'")
      .Exits({cli::kOutcomeUnknown});
}

void AddDestinationCommands(cli::CommandLine& line, const std::shared_ptr<AdminOptions>& options) {
  const auto add = [&](const char* name, const char* purpose, AdminAction action,
                       const char* example) {
    AddCommand(line, options, name, purpose, Purpose::kChange, action)
        .Text("NAME", options->subject, "Name of the destination, as shown by `list destinations`")
        .Required()
        .Text("--reason", options->reason, "Reason for the audit log")
        .Required()
        .Example(example)
        .Exits({cli::kOutcomeUnknown});
  };
  add("resume-destination", "Send events again to a destination that has responded with 410 Gone.",
      RunResumeDestination, "holdfast-orders resume-destination webhook --reason 'it is back'");
  add("drop-destination",
      "Stop keeping events for a destination that is no longer configured, and discard those that "
      "it has not received.",
      RunDropDestination,
      "holdfast-orders drop-destination mirror --reason 'the region is closed'");
}

int RunCompare(const cli::Invocation& invocation, const AdminOptions& options) {
  const Result<AdminClient> home = options.flags.MakeClientFor(options.subject);
  if (!home.ok()) {
    return Fail(invocation, home.error());
  }
  const Result<AdminClient> mirror =
      options.flags.MakeClientFor(options.mirror, options.mirror_token_file);
  if (!mirror.ok()) {
    return Fail(invocation, mirror.error());
  }
  const Result<Comparison> compared = Compare(*home, *mirror);
  return compared.ok()
             ? Show(invocation, ToJson(*compared), compared->equal ? cli::kDone : cli::kFailed)
             : Fail(invocation, compared.error());
}

void AddCompareCommand(cli::CommandLine& line, const std::shared_ptr<AdminOptions>& options) {
  cli::Verb compare = line.Local("compare", kAdminChapter,
                                 "Compare a store with its mirror in another region. It reports "
                                 "missing, duplicated and different records.");
  options->flags.AddAccessFlagsTo(compare)
      .Path("--mirror-token-file", options->mirror_token_file,
            "Bearer token for the mirror, if it differs")
      .Path("HOME", options->subject,
            "The home store: the URL of a service, a data directory, or a configuration file")
      .Required()
      .Path("MIRROR", options->mirror, "The mirror, in any of the same forms")
      .Required()
      .Example("holdfast-orders compare http://127.0.0.1:7450 http://127.0.0.1:7451")
      .Exits({cli::kFailed})
      .Run([options](const cli::Invocation& invocation) {
        return RunCompare(invocation, *options);
      });
}

}  // namespace

JsonOut DescribeReport(const ConsistencyReport& report, bool with_items) {
  JsonOut out;
  ConsistencyReport::CountFields(report, out);
  with_items ? out("items", report.items) : out("items", report.items.size());
  out("accounts", report.accounts)("flaws", report.problems);
  return out;
}

cli::Object ObjectOf(const std::string& json) {
  const Result<Json> parsed = json::ParseJson(json);
  return parsed.ok() ? ToFields(*parsed) : cli::Object();
}

int Show(const cli::Invocation& invocation, const Result<std::string>& json, int code) {
  if (!json.ok()) {
    return Fail(invocation, json.error());
  }
  if (invocation.format == cli::Format::kJson) {
    cli::PrintRaw(*json + (json->ends_with('\n') ? "" : "\n"));
  } else {
    cli::Print(invocation.format, ObjectOf(*json));
  }
  return code;
}

void AddAdminCommands(cli::CommandLine& line) {
  const auto options = std::make_shared<AdminOptions>();
  const auto add = [&](const char* name, const char* purpose, Purpose to, AdminAction action) {
    return AddCommand(line, options, name, purpose, to, action);
  };
  add("list", "List what needs manual review or is unfinished, oldest first.", Purpose::kInspect,
      RunList)
      .Text("LIST", options->subject,
            "What to list: attention (default), operations, restored, events, reservations or "
            "destinations")
      .Text("--destination", options->destination,
            "List only the events that this destination lacks")
      .Number("--limit", options->limit, "Maximum number of rows, up to 1000 (100)")
      .Example("holdfast-orders list operations")
      .Exits({});
  add("show", "Show an operation with its history and audit log entries.", Purpose::kInspect,
      RunShow)
      .Text("ID", options->subject, "ID of the operation")
      .Text("--idempotency-key", options->key, "Find the operation by this key instead of its ID")
      .Text("--principal", options->principal, "The identity that used the key (your own)")
      .Exits({});
  add("reconcile", "Run one pass of the reconciler. This is safe while services are running.",
      Purpose::kChange, RunReconcile)
      .Flag("--dry-run", options->dry_run, "Change nothing, and show what the reconciler would do")
      .Number("--limit", options->limit, "Maximum number of decisions, up to 1000 (100)")
      .Example("holdfast-orders reconcile --dry-run")
      .Exits({cli::kOutcomeUnknown});
  add("resolve",
      "Resume or fail a pending operation, or resend refused events. A finished operation never "
      "changes.",
      Purpose::kChange, RunResolve)
      .Text(
          "ID", options->subject,
          "ID, as shown by `list`. With --fail, `restored` stands for all operations on that list")
      .Required()
      .Flag("--resume", options->resume, "Try to finish the operation now")
      .Flag("--fail", options->fail, "End the operation as FAILED, unless it commits first")
      .Flag("--resend", options->resend, "Send the refused events of this order again")
      .Text("--destination", options->destination,
            "With --resend, send only to this destination (all)")
      .Text("--reason", options->reason,
            "Reason for the audit log; with --fail, the operation's caller also sees it")
      .Required()
      .Example("holdfast-orders resolve ID --fail --reason 'the customer has called'")
      .Exits({cli::kOutcomeUnknown, cli::kNotAcquired});
  add("check",
      "Check that operations, orders, stock, ledger and events are consistent. It reads all "
      "tables, and services can keep running.",
      Purpose::kInspect, RunCheck)
      .Flag("--items", options->items, "Also show the stock of each item, as JSON always does")
      .Exits({cli::kDamaged});
  AddCompareCommand(line, options);
  AddStoreCommands(line, options);
  AddDestinationCommands(line, options);
}

}  // namespace holdfast::orders
