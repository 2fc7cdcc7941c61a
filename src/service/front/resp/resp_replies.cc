// Answers of the native verbs.
#include <type_traits>
#include <variant>
#include <vector>

#include "service/core/fields.h"
#include "service/core/released_names.h"
#include "service/front/resp/resp_verbs.h"

namespace holdfast::resp {
namespace {

const char* PrefixOf(ErrorCode code) {
  switch (code) {
    case ErrorCode::kInvalidArgument:
      return "INVALIDARG";
    case ErrorCode::kNotFound:
      return "NOTFOUND";
    case ErrorCode::kAlreadyExists:
      return "EXISTS";
    case ErrorCode::kUnauthenticated:
      return "NOAUTH";
    case ErrorCode::kPermissionDenied:
      return "NOPERM";
    case ErrorCode::kOverloaded:
      return "OVERLOADED";
    case ErrorCode::kUnavailable:
    case ErrorCode::kBusy:
    case ErrorCode::kDiskFull:
      return "UNAVAILABLE";
    case ErrorCode::kUnknownOutcome:
    case ErrorCode::kDeadlineExceeded:
      return "UNKNOWNOUTCOME";
    case ErrorCode::kUnsupported:
      return "UNSUPPORTED";
    case ErrorCode::kCorrupt:
    case ErrorCode::kIo:
    case ErrorCode::kInternal:
      break;
  }
  return "INTERNAL";
}

// What a value shows of itself (service/core/fields.h) as the pairs of a map. Durations and times
// are in milliseconds, which their keys say.
class RespFields {
 public:
  explicit RespFields(RespMap& map, std::string_view prefix = {}) : map_(map), prefix_(prefix) {}

  void Word(std::string_view key, std::string_view word) { Key(key).Bulk(word); }
  void operator()(std::string_view key, std::string_view text) {
    Key(core::NameIn(core::kRespNames, key)).Bulk(text);
  }
  void operator()(std::string_view key, const char* text) { Key(key).Bulk(text); }
  void operator()(std::string_view key, bool value) { Key(key).Integer(value ? 1 : 0); }
  void operator()(std::string_view key, std::uint64_t value) {
    Key(key).Integer(static_cast<std::int64_t>(value));
  }
  void operator()(std::string_view key, std::uint32_t value) { Key(key).Integer(value); }
  void operator()(std::string_view key, Duration value) {
    Key(key, "_ms").Integer(ToMillis(value));
  }
  void operator()(std::string_view key, WallTime value) { (*this)(key, value.time_since_epoch()); }
  void IfAny(std::string_view key, core::Cause cause) {
    if (cause != core::Cause::kNone) {
      Word(key, core::CauseName(cause));
    }
  }
  void IfAny(std::string_view key, const std::string& text) {
    if (!text.empty()) {
      (*this)(key, std::string_view(text));
    }
  }
  template <typename T>
  void IfAny(std::string_view key, const T& value) {
    if (value != T{}) {
      (*this)(key, value);
    }
  }
  void Token(std::string_view key, core::Token token) { (*this)(key, token); }
  void Id(std::string_view key, const Id128& id) { Key(key, "_id").Bulk(ToHex(id)); }
  void Mark(std::string_view key, const Id128& id) { Key(key, "_fp").Bulk(Fingerprint(id)); }
  template <typename T>
  void Inner(std::string_view key, const T& value) {
    const std::string prefix = std::string(key) + "_";
    RespFields inner(map_, prefix);
    Show(inner, value);
  }
  template <typename T>
  void List(std::string_view key, const std::vector<T>& items) {
    RespWriter& writer = Key(key);
    writer.Array(items.size());
    for (const T& item : items) {
      RespMap map(writer);
      RespFields fields(map);
      Show(fields, item);
      map.WriteTo(writer);
    }
  }

 private:
  RespWriter& Key(std::string_view key, std::string_view unit = {}) {
    return map_.Key(prefix_, key, unit);
  }

  RespMap& map_;
  std::string_view prefix_;
};

}  // namespace

void WriteError(const Error& error, RespWriter& writer) {
  std::string message = error.message;
  if (!error.field.empty()) {
    message += " (field " + error.field;
    message += error.limit.empty() ? ")" : ", limit: " + error.limit + ")";
  }
  writer.Error(PrefixOf(error.code), message);
}

void WriteReply(const std::string& request_id, engine::Reply& reply, RespWriter& writer) {
  if (const auto* error = std::get_if<Error>(&reply.answer)) {
    WriteError(*error, writer);
    return;
  }
  RespMap map(writer);
  RespFields fields(map);
  bool missing = false;
  const auto show = [&]<typename Answer>(const Answer& answer) {
    missing = std::is_same_v<Answer, core::NoSuchNamespace>;
    Show(fields, answer);
  };
  if (const auto* outcome = std::get_if<core::Outcome>(&reply.answer)) {
    std::visit(show, *outcome);
  } else {
    std::visit(show, std::get<core::View>(reply.answer));
  }
  if (missing) {
    WriteError({ErrorCode::kNotFound, "there is no such namespace", "namespace", ""}, writer);
    return;
  }
  fields.IfAny("request_id", request_id);
  if (reply.home != nullptr) {
    fields.IfAny("domain", reply.home->domain);
    fields.IfAny("region", reply.home->region);
  }
  map.WriteTo(writer);
}

void WriteWatchItem(std::int64_t watch, const engine::WatchItem& item, RespWriter& writer) {
  writer.Push(3);
  writer.Bulk("holdfast.watch");
  writer.Integer(watch);
  RespMap map(writer);
  if (const auto* gap = std::get_if<engine::WatchGap>(&item)) {
    map.Add("kind", "GAP").Add("index", static_cast<std::int64_t>(gap->index)).WriteTo(writer);
    return;
  }
  const auto& watched = std::get<engine::WatchedEvent>(item);
  const core::Event& event = *watched.event;
  RespFields fields(map);
  fields.Word("kind", core::EventKindName(event.kind));
  fields("index", watched.index);
  ShowWithoutKind(fields, event);
  map.WriteTo(writer);
}

}  // namespace holdfast::resp
