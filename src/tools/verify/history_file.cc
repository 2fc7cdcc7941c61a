#include "tools/verify/history_file.h"

#include <cstdint>
#include <fstream>
#include <functional>
#include <optional>
#include <utility>

#include <nlohmann/json.hpp>

#include "common/base/share.h"

namespace holdfast::verify {
namespace {

using check::ClientAnswer;
using check::ClientOp;
using check::ClientOpKind;
using check::ClientState;
using Json = nlohmann::ordered_json;

constexpr int kVersion = 1;
constexpr std::size_t kTextBytesMax = 512;
// Far beyond any uptime, and sums of two do not overflow.
constexpr std::int64_t kNanosMax = 1'000'000'000'000'000'000;

const char* AnswerName(ClientAnswer answer) {
  switch (answer) {
    case ClientAnswer::kNone:
      return "none";
    case ClientAnswer::kNotDone:
      return "not-done";
    case ClientAnswer::kYes:
      return "yes";
    case ClientAnswer::kNo:
      return "no";
  }
  return "";
}

const char* StateName(ClientState state) {
  switch (state) {
    case ClientState::kWanted:
      return "wanted";
    case ClientState::kSafe:
      return "safe";
    case ClientState::kJeopardy:
      return "jeopardy";
    case ClientState::kGoing:
      return "going";
    case ClientState::kOver:
      return "over";
  }
  return "";
}

Error Wrong(const char* field, const char* limit) {
  return InvalidArgument(field, limit, std::string(field) + " must be " + limit);
}

// Reads the fields of one line; remembers the first that is wrong, and counts those that it knows.
class Fields {
 public:
  explicit Fields(const Json& object) : object_(object) {}

  const Json* Find(const char* name) {
    const auto found = object_.find(name);
    if (found == object_.end()) {
      return nullptr;
    }
    ++known_;
    return &*found;
  }
  void Text(const char* name, std::string& out) {
    const Json* value = Find(name);
    if (value == nullptr) {
      return;
    }
    if (!value->is_string() || value->get_ref<const std::string&>().size() > kTextBytesMax) {
      Fail(name, "a string of at most 512 bytes");
      return;
    }
    out = value->get<std::string>();
  }
  std::optional<std::int64_t> Whole(const char* name) {
    const Json* value = Find(name);
    if (value == nullptr) {
      return std::nullopt;
    }
    const bool fits = value->is_number_unsigned()
                          ? value->get<std::uint64_t>() <= static_cast<std::uint64_t>(kNanosMax)
                          : value->is_number_integer() && value->get<std::int64_t>() >= 0;
    if (!fits) {
      Fail(name, "a whole number from 0 to 10^18");
      return std::nullopt;
    }
    return value->get<std::int64_t>();
  }
  // Reads a limit, a number of permits or a slot.
  std::optional<std::uint32_t> Count(const char* name) {
    const auto count = Whole(name);
    if (count > std::int64_t{kShareLimitMax}) {
      Fail(name, "a whole number from 0 to 1000000");
      return std::nullopt;
    }
    return count ? std::optional(static_cast<std::uint32_t>(*count)) : std::nullopt;
  }
  std::optional<BootTime> Time(const char* name) {
    const auto nanos = Whole(name);
    return nanos ? std::optional(BootTime{Duration(*nanos)}) : std::nullopt;
  }
  Duration Length(const char* name) { return Duration(Whole(name).value_or(0)); }
  bool Flag(const char* name) {
    const Json* value = Find(name);
    if (value != nullptr && !value->is_boolean()) {
      Fail(name, "true or false");
      return false;
    }
    return value != nullptr && value->get<bool>();
  }
  // Of the values below `count`, the one with this name.
  template <typename Enum>
  std::optional<Enum> Word(const char* name, std::size_t count,
                           const std::function<const char*(Enum)>& name_of) {
    const Json* value = Find(name);
    if (value == nullptr) {
      return std::nullopt;
    }
    for (std::size_t i = 0; value->is_string() && i < count; ++i) {
      const std::string known = name_of(static_cast<Enum>(i));
      if (!known.empty() && value->get_ref<const std::string&>() == known) {
        return static_cast<Enum>(i);
      }
    }
    Fail(name, "one of the values that docs/reference/verify.md lists");
    return std::nullopt;
  }
  void Fail(const char* name, const char* limit) {
    if (!error_.has_value()) {
      error_ = Wrong(name, limit);
    }
  }
  const std::optional<Error>& Finish() {
    if (!error_.has_value() && known_ != object_.size()) {
      error_ = InvalidArgument("line", "fields that docs/reference/verify.md lists",
                               "the line has unknown fields");
    }
    return error_;
  }

 private:
  const Json& object_;
  std::size_t known_ = 0;
  std::optional<Error> error_;
};

void PutText(Json& json, const char* name, const std::string& text) {
  if (!text.empty()) {
    json[name] = text;
  }
}

void PutLength(Json& json, const char* name, Duration length) {
  if (length != Duration{}) {
    json[name] = length.count();
  }
}

std::int64_t Nanos(BootTime time) {
  return time.time_since_epoch().count();
}

std::optional<core::Token> ReadToken(Fields& fields, const char* name) {
  std::string text;
  fields.Text(name, text);
  if (text.empty()) {
    return std::nullopt;
  }
  if (text.size() > 16 || text.find_first_not_of("0123456789") != std::string::npos) {
    fields.Fail(name, "a string with a number below 2^53");
    return std::nullopt;
  }
  core::Token token = 0;
  for (const char digit : text) {
    token = token * 10 + static_cast<core::Token>(digit - '0');
  }
  return token;
}

void PutShare(Json& json, const char* limit, const char* permits, const core::Share& share) {
  if (share.limit != 0) {
    json[limit] = share.limit;
  }
  json[permits] = share.permits;
}

std::optional<core::Share> ReadShare(Fields& fields, const char* limit, const char* permits) {
  const auto most = fields.Count(limit);
  const auto used = fields.Count(permits);
  if (used.has_value()) {
    return core::Share{.limit = most.value_or(0), .permits = *used};
  }
  if (most.has_value()) {
    fields.Fail(permits, "present, because there is a limit");
  }
  return std::nullopt;
}

void PutSharedFields(Json& json, const ClientOp& op) {
  if (op.share.has_value()) {
    PutShare(json, "limit", "permits", *op.share);
  }
  if (op.hold.has_value()) {
    PutShare(json, "granted_limit", "granted_permits", op.hold->share);
    json["generation"] = std::to_string(op.hold->generation);
    if (op.hold->slot.has_value()) {
      json["slot"] = *op.hold->slot;
    }
  }
  if (op.slot_token.has_value()) {
    json["slot_token"] = std::to_string(*op.slot_token);
  }
  if (op.guard_slot.has_value()) {
    json["guard_slot"] = *op.guard_slot;
  }
}

void ReadSharedFields(Fields& fields, ClientOp& op) {
  op.share = ReadShare(fields, "limit", "permits");
  const auto granted = ReadShare(fields, "granted_limit", "granted_permits");
  const auto generation = ReadToken(fields, "generation");
  const auto slot = fields.Count("slot");
  if (granted.has_value()) {
    op.hold = {.share = *granted, .generation = generation.value_or(0), .slot = slot};
  } else if (generation.has_value() || slot.has_value()) {
    fields.Fail("granted_permits", "present, because there is a generation or a slot");
  }
  op.slot_token = ReadToken(fields, "slot_token");
  op.guard_slot = fields.Count("guard_slot");
}

void ReadWords(Fields& fields, ClientOp& op) {
  if (const auto kind =
          fields.Word<ClientOpKind>("kind", check::kClientOpKinds, check::ClientOpKindName)) {
    op.kind = *kind;
  } else {
    fields.Fail("kind", "one of the values that docs/reference/verify.md lists");
  }
  op.answer = fields.Word<ClientAnswer>("answer", 4, AnswerName).value_or(ClientAnswer::kNone);
  op.refusal = fields.Word<core::RefusalCode>("refusal", 16, core::RefusalName)
                   .value_or(core::RefusalCode::kNone);
  op.cause = fields.Word<core::Cause>("cause", 16, core::CauseName).value_or(core::Cause::kNone);
  op.cancel = fields.Word<core::CancelResult>("cancel", 8, [](core::CancelResult result) {
    return result == core::CancelResult{} ? "" : core::CancelResultName(result);
  });
  op.state = fields.Word<ClientState>("state", 5, StateName).value_or(ClientState::kWanted);
}

Result<Json> ParseObject(const std::string& line) {
  Json json = Json::parse(line, nullptr, false);
  if (!json.is_object()) {
    return InvalidArgument("line", "a JSON object", "the line is not a JSON object");
  }
  return json;
}

Result<History> ParseHeader(const std::string& line) {
  const auto json = ParseObject(line);
  if (!json.ok()) {
    return json.error();
  }
  Fields fields(*json);
  History history;
  if (fields.Whole("holdfast_history") != kVersion) {
    return InvalidArgument("holdfast_history", "1",
                           "the file is not a history in a supported format version");
  }
  if (const auto memory = fields.Whole("request_memory_ns")) {
    history.request_memory = Duration(*memory);
  }
  history.lock_delay = fields.Length("lock_delay_ns");
  history.limit_reached = fields.Flag("limit_reached");
  if (const auto& error = fields.Finish()) {
    return *error;
  }
  return history;
}

}  // namespace

std::string ToLine(const ClientOp& op) {
  Json json;
  json["kind"] = check::ClientOpKindName(op.kind);
  PutText(json, "client", op.client);
  PutText(json, "namespace", op.name_space);
  PutText(json, "resource", op.resource);
  PutText(json, "request_id", op.request_id);
  json["invoked_ns"] = Nanos(op.invoked);
  if (op.answered.has_value()) {
    json["answered_ns"] = Nanos(*op.answered);
  }
  json["answer"] = AnswerName(op.answer);
  PutText(json, "lease", op.lease);
  PutText(json, "session", op.session);
  if (op.token != 0) {
    json["token"] = std::to_string(op.token);
  }
  if (op.sent.has_value()) {
    json["sent_ns"] = Nanos(*op.sent);
  }
  PutLength(json, "remaining_ns", op.remaining);
  PutLength(json, "ttl_ns", op.ttl);
  PutLength(json, "wait_ns", op.wait);
  if (op.provisional) {
    json["provisional"] = true;
  }
  if (op.revocations > 0) {
    json["revocations"] = op.revocations;
  }
  if (op.refusal != core::RefusalCode::kNone) {
    json["refusal"] = core::RefusalName(op.refusal);
  }
  if (op.cause != core::Cause::kNone) {
    json["cause"] = core::CauseName(op.cause);
  }
  if (op.cancel.has_value()) {
    json["cancel"] = core::CancelResultName(*op.cancel);
  }
  if (op.checked) {
    json["checked"] = true;
  }
  if (op.position > 0) {
    json["position"] = op.position;
  }
  if (op.kind == ClientOpKind::kHoldState || op.kind == ClientOpKind::kSessionState) {
    json["state"] = StateName(op.state);
  }
  PutSharedFields(json, op);
  return json.dump(-1, ' ', false, Json::error_handler_t::replace);
}

Result<ClientOp> ParseLine(const std::string& line) {
  const auto json = ParseObject(line);
  if (!json.ok()) {
    return json.error();
  }
  Fields fields(*json);
  ClientOp op;
  ReadWords(fields, op);
  fields.Text("client", op.client);
  fields.Text("namespace", op.name_space);
  fields.Text("resource", op.resource);
  fields.Text("request_id", op.request_id);
  fields.Text("lease", op.lease);
  fields.Text("session", op.session);
  op.token = ReadToken(fields, "token").value_or(0);
  ReadSharedFields(fields, op);
  const auto invoked = fields.Time("invoked_ns");
  if (!invoked.has_value()) {
    fields.Fail("invoked_ns", "there");
  }
  op.invoked = invoked.value_or(BootTime{});
  op.answered = fields.Time("answered_ns");
  op.sent = fields.Time("sent_ns");
  const bool has_answer = op.answer == ClientAnswer::kYes || op.answer == ClientAnswer::kNo;
  if (has_answer && !op.answered.has_value()) {
    fields.Fail("answered_ns", "present, because the operation has a response");
  } else if (op.answer == ClientAnswer::kNone && op.answered.has_value()) {
    fields.Fail("answered_ns", "absent, because the operation has no response");
  }
  if ((op.answered.has_value() && *op.answered < op.invoked) ||
      (op.sent.has_value() &&
       (*op.sent < op.invoked || *op.sent > op.answered.value_or(*op.sent)))) {
    fields.Fail("answered_ns", "no earlier than sent_ns, which must be no earlier than invoked_ns");
  }
  op.remaining = fields.Length("remaining_ns");
  op.ttl = fields.Length("ttl_ns");
  op.wait = fields.Length("wait_ns");
  op.provisional = fields.Flag("provisional");
  op.revocations = static_cast<std::uint64_t>(fields.Whole("revocations").value_or(0));
  op.checked = fields.Flag("checked");
  op.position = static_cast<std::uint64_t>(fields.Whole("position").value_or(0));
  if (const auto& error = fields.Finish()) {
    return *error;
  }
  return op;
}

Status WriteHistory(const std::string& path, const History& history) {
  std::ofstream file(path, std::ios::binary | std::ios::trunc);
  Json header;
  header["holdfast_history"] = kVersion;
  header["request_memory_ns"] = history.request_memory.count();
  header["limit_reached"] = history.limit_reached;
  PutLength(header, "lock_delay_ns", history.lock_delay);
  file << header.dump() << "\n";
  for (const ClientOp& op : history.operations) {
    file << ToLine(op) << "\n";
  }
  file.flush();
  if (!file) {
    return Error{ErrorCode::kIo, "cannot write " + path, {}, {}};
  }
  return {};
}

Result<History> ReadHistory(const std::string& path) {
  std::ifstream file(path, std::ios::binary);
  if (!file) {
    return Error{ErrorCode::kNotFound, "cannot read " + path, {}, {}};
  }
  std::optional<History> history;
  std::string line;
  for (std::size_t number = 1; std::getline(file, line); ++number) {
    const std::string where = path + " line " + std::to_string(number);
    if (line.size() > kLineBytesMax) {
      return InvalidArgument("line", "at most 16384 bytes", "the line is too long")
          .WithContext(where);
    }
    if (!history.has_value()) {
      auto header = ParseHeader(line);
      if (!header.ok()) {
        return header.error().WithContext(where);
      }
      history = std::move(*header);
      continue;
    }
    auto op = ParseLine(line);
    if (!op.ok()) {
      return op.error().WithContext(where);
    }
    if (history->operations.size() >= kOperationsMax) {
      return InvalidArgument("line", "at most 5,000,000 operations",
                             "the history has too many operations")
          .WithContext(where);
    }
    history->operations.push_back(std::move(*op));
  }
  if (!file.eof()) {
    return Error{ErrorCode::kIo, "cannot read " + path, {}, {}};
  }
  if (!history.has_value()) {
    return InvalidArgument("holdfast_history", "1", path + " is empty");
  }
  return std::move(*history);
}

}  // namespace holdfast::verify
