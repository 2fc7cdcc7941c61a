// The verbs of operators. Each is a request to the API, and prints its answer.
#include <filesystem>

#include <fmt/core.h>

#include "common/base/overloaded.h"
#include "orders/admin/compare.h"
#include "orders/core/audit.h"
#include "orders/core/books.h"
#include "programs/orders/verbs.h"

namespace holdfast::orders {
namespace {

struct ToolOptions {
  SettingFlags settings;
  Remote service;
  std::string subject;
  std::string mirror;
  std::string mirror_token_file;
  std::optional<std::uint64_t> limit;
  std::string reason;
  bool dry_run = false;
  bool go_on = false;
  bool fail = false;
  bool resend = false;
};
using ToolAction = int (*)(const cli::Invocation&, const ToolOptions&, const Desk&);

cli::Value ValueOf(const Json& json);

cli::Object FieldsOf(const Json& json) {
  cli::Object fields;
  if (const auto* object = json.As<JsonObject>()) {
    for (const auto& [name, value] : object->members) {
      // A table would show how many there are, which reads as the number of a shard.
      if (name != "shards" || value.As<JsonArray>() == nullptr) {
        fields.push_back({name, ValueOf(value)});
      }
    }
  }
  return fields;
}

cli::Value ValueOf(const Json& json) {
  return std::visit(
      Overloaded{[](std::nullptr_t) { return cli::Value(""); },
                 [](const dynamodb::JsonNumber& number) {
                   const char* text = number.text.c_str();
                   return number.text.find('.') == std::string::npos
                              ? cli::Value(std::strtol(text, nullptr, 10))
                              : cli::Value(std::strtod(text, nullptr));
                 },
                 [](const JsonArray& array) {
                   std::vector<cli::Object> list(array.size());
                   std::transform(array.begin(), array.end(), list.begin(), FieldsOf);
                   return cli::Value(std::move(list));
                 },
                 [&](const JsonObject& /*object*/) { return cli::Value(FieldsOf(json)); },
                 [](const auto& plain) { return cli::Value(plain); }},
      json.data);
}

Result<Desk> DeskOf(ToolOptions& options, OpenShop::To purpose) {
  if (!options.settings.any_given()) {
    options.service.address += options.service.address.empty() ? "127.0.0.1:7450" : "";
    return Desk(options.service);
  }
  if (!options.service.address.empty()) {
    return InvalidArgument(
        "server", "a service or a store",
        "a service has its own store and settings: say either --server or those");
  }
  const Result<Config> config = options.settings.Load();
  return config.ok() ? Desk::Open(*config, purpose) : config.error();
}

// A data directory, a configuration file, or the URL of a service.
Result<Desk> DeskAt(const Remote& place) {
  std::error_code ignored;
  if (!std::filesystem::exists(place.address, ignored)) {
    if (place.address.find(':') == std::string::npos) {
      return InvalidArgument("store", "a URL, a data directory or a --config file",
                             "there is no " + Quoted(place.address));
    }
    return Desk(place);
  }
  const Result<Config> config = std::filesystem::is_directory(place.address, ignored)
                                    ? LoadConfig("", {{"--data-dir", place.address}})
                                    : LoadConfig(place.address, {});
  return config.ok() ? Desk::Open(*config, OpenShop::To::kLook) : config.error();
}

int RunList(const cli::Invocation& invocation, const ToolOptions& options, const Desk& desk) {
  const std::string list =
      options.subject.empty() ? "attention" : fetch::PercentEncode(options.subject);
  return Show(invocation,
              desk.Get(fmt::format("/v1/lists/{}?limit={}", list, options.limit.value_or(100))));
}

int RunShow(const cli::Invocation& invocation, const ToolOptions& options, const Desk& desk) {
  const Result<std::string> json =
      options.subject.empty() ? InvalidArgument("id", "48 hexadecimal digits", "the id is empty")
                              : desk.Get("/v1/operations/" + fetch::PercentEncode(options.subject));
  const int code = Show(invocation, json);
  const Result<Json> parsed = json.ok() ? dynamodb::ParseJson(*json) : json.error();
  if (parsed.ok() &&
      invocation.format == cli::Format::kText) {  // a table shows no list within a row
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

int RunReconcile(const cli::Invocation& invocation, const ToolOptions& options, const Desk& desk) {
  return Show(
      invocation,
      desk.Post("/v1/reconcile",
                JsonOut().Maybe("limit", options.limit)("dry_run", options.dry_run).Take()));
}

struct Resolved {
  State state = State::kPending;
  static void Fields(auto& self, auto& io) { io("state", self.state); }
};

int RunResolve(const cli::Invocation& invocation, const ToolOptions& options, const Desk& desk) {
  if (options.go_on + options.fail + options.resend != 1) {
    return Fail(invocation,
                InvalidArgument("action", "one of them",
                                "say --go-on or --fail for an operation, or --resend for events"));
  }
  const std::string id = fetch::PercentEncode(SplitKey(options.subject).first);
  JsonOut body;
  body("reason", options.reason);
  if (options.resend) {
    return Show(invocation, desk.Post("/v1/events/" + id + "/resend", body.Take()));
  }
  const Result<std::string> json = desk.Post(
      "/v1/operations/" + id + "/resolve", body("action", options.fail ? "fail" : "go_on").Take());
  const Result<Resolved> now = json.ok() ? FromJson<Resolved>(*json) : json.error();
  if (!now.ok()) {
    return Fail(invocation, now.error());
  }
  const bool too_late = options.fail && now->state == State::kCommitted;
  if (too_late) {
    cli::PrintError(cli::Format::kText,
                    {ErrorCode::kAlreadyExists, "it was committed first, and stays so", {}, {}});
  }
  return Show(invocation, json,
              now->state < State::kCommitted ? cli::kOutcomeUnknown
              : too_late                     ? cli::kNotAcquired
                                             : cli::kDone);
}

int RunCheck(const cli::Invocation& invocation, const ToolOptions& /*options*/, const Desk& desk) {
  const Result<Books> books = desk.Read<Books>("/v1/books");
  return books.ok() ? Show(invocation, ToJson(*books), books->balanced ? cli::kDone : cli::kDamaged)
                    : Fail(invocation, books.error());
}

int RunCompare(const cli::Invocation& invocation, const ToolOptions& options) {
  const Remote& access = options.service;
  const std::string& mirror_token =
      options.mirror_token_file.empty() ? access.token_file : options.mirror_token_file;
  const Result<Desk> home = DeskAt({options.subject, access.token_file, access.trust});
  const Result<Desk> mirror =
      home.ok() ? DeskAt({options.mirror, mirror_token, access.trust}) : home.error();
  const Result<Comparison> compared = mirror.ok() ? Compare(*home, *mirror) : mirror.error();
  return compared.ok()
             ? Show(invocation, ToJson(*compared), compared->equal ? cli::kDone : cli::kFailed)
             : Fail(invocation, compared.error());
}

cli::Verb& WithAccess(cli::Verb& verb, Remote& service) {
  return verb
      .Path("--token-file", service.token_file, "File with the bearer token (HOLDFAST_TOKEN_FILE)")
      .Path("--ca", service.trust.ca, "Trust these certificates (PEM)")
      .Path("--cert", service.trust.certificate, "Client certificate (PEM), with --key")
      .Path("--key", service.trust.key, "Private key of --cert (PEM)");
}

}  // namespace

cli::Object ObjectOf(const std::string& json) {
  const Result<Json> parsed = dynamodb::ParseJson(json);
  return parsed.ok() ? FieldsOf(*parsed) : cli::Object();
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

void AddToolVerbs(cli::CommandLine& line) {
  using To = OpenShop::To;
  constexpr const char* kChapter = "Operate";
  const auto options = std::make_shared<ToolOptions>();
  // NOLINTNEXTLINE(concurrency-mt-unsafe): one thread yet
  if (const char* path = std::getenv("HOLDFAST_TOKEN_FILE")) {
    options->service.token_file = path;
  }
  const auto add = [&](const char* name, const char* purpose, To to, ToolAction action) {
    cli::Verb verb = line.Local(name, kChapter, purpose);
    verb.Text("--server", options->service.address,
              "URL of a service (127.0.0.1:7450); or name a store, and no service is needed");
    options->settings.AddTo(WithAccess(verb, options->service),
                            {Setting::Of::kStore, Setting::Of::kReconciler});
    verb.Run([options, to, action](const cli::Invocation& invocation) {
      const Result<Desk> desk = DeskOf(*options, options->dry_run ? To::kLook : to);
      return desk.ok() ? action(invocation, *options, *desk) : Fail(invocation, desk.error());
    });
    return verb;
  };
  add("list", "List what needs people, or what is open; oldest first.", To::kLook, RunList)
      .Text("LIST", options->subject, "attention (default), operations, events or reservations")
      .Number("--limit", options->limit, "Rows, up to 1000 (100)")
      .Example("holdfast-orders list operations")
      .Exits({});
  add("show", "Show an operation with its history and its evidence.", To::kLook, RunShow)
      .Text("ID", options->subject, "Of the operation")
      .Required()
      .Exits({});
  add("reconcile", "Make one pass of the reconciler. That is safe beside running services.",
      To::kChange, RunReconcile)
      .Flag("--dry-run", options->dry_run, "Say what it would do, and write nothing")
      .Number("--limit", options->limit, "Decisions, up to 1000 (100)")
      .Example("holdfast-orders reconcile --dry-run")
      .Exits({cli::kOutcomeUnknown});
  add("resolve", "Decide on an operation or on refused events. What has ended stays as it is.",
      To::kChange, RunResolve)
      .Text("ID", options->subject, "As `list` shows it")
      .Required()
      .Flag("--go-on", options->go_on, "Try to finish it now")
      .Flag("--fail", options->fail, "End it as FAILED, unless it is committed first")
      .Flag("--resend", options->resend, "Send the refused events of this order again")
      .Text("--reason", options->reason, "For the audit row; with --fail its caller sees it, too")
      .Required()
      .Example("holdfast-orders resolve ID --fail --reason 'the customer has called'")
      .Exits({cli::kOutcomeUnknown, cli::kNotAcquired});
  add("check",
      "Check that operations, orders, stock, ledger and events add up. Reads all tables, while "
      "services work.",
      To::kLook, RunCheck)
      .Exits({cli::kDamaged});
  cli::Verb compare = line.Local("compare", kChapter,
                                 "Report what is missing, doubled or different in another region.");
  WithAccess(compare, options->service)
      .Path("--mirror-token-file", options->mirror_token_file, "If the mirror wants another token")
      .Path("HOME", options->subject, "URL of a service, a data directory, or a --config file")
      .Required()
      .Path("MIRROR", options->mirror, "The same, of `follow`")
      .Required()
      .Example("holdfast-orders compare http://127.0.0.1:7450 http://127.0.0.1:7451")
      .Exits({cli::kFailed})
      .Run([options](const cli::Invocation& invocation) {
        return RunCompare(invocation, *options);
      });
}

}  // namespace holdfast::orders
