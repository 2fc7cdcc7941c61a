// Converts between attribute values and DynamoDB's JSON.
#include "dynamodb/protocol/value_json.h"

#include <algorithm>
#include <cstdint>
#include <set>
#include <utility>

#include <absl/strings/ascii.h>
#include <absl/strings/escaping.h>
#include <fmt/format.h>

#include "common/base/overloaded.h"

namespace holdfast::dynamodb {
namespace {

using values::Type;
using values::Value;

constexpr std::string_view kInvalid = "One or more parameter values were invalid: ";
constexpr std::string_view kTooDeep =
    "Nesting Levels have exceeded supported limits: Attributes in the item have nested levels "
    "beyond supported limit";
constexpr std::string_view kNoType =
    "Supplied AttributeValue is empty, must contain exactly one of the supported datatypes";
constexpr std::string_view kManyTypes =
    "Supplied AttributeValue has more than one datatypes set, must contain exactly one of the "
    "supported datatypes";

Error InvalidValue(std::string message) {
  return InvalidArgument("AttributeValue", "one of the types of DynamoDB", std::move(message));
}

std::string_view WithoutPadding(std::string_view text) {
  for (int i = 0; i < 2 && !text.empty() && text.back() == '='; ++i) {
    text.remove_suffix(1);
  }
  return text;
}

// `text` must have passed CheckBase64, which is stricter than Abseil.
std::string DecodeBase64(const std::string& text) {
  std::string bytes;
  absl::Base64Unescape(text, &bytes);
  return bytes;
}

// Converts JSON to values. Its methods return false at the first error, and TakeError returns it.
class ValueReader {
 public:
  explicit ValueReader(MessageStyle style) : style_(style) {}

  // `depth` is the number of enclosing maps and lists.
  bool Read(const Json& json, int depth, Value& out);
  bool ReadMap(const JsonObject& json, int depth, values::Map& out);
  std::string TakeError() { return std::move(error_); }

 private:
  bool Fail(std::string_view message) {
    error_ = message;
    return false;
  }

  bool ReadAs(Type type, const Json& json, int depth, Value& out);
  bool ReadNumber(const std::string& text, values::Decimal& out);
  bool ReadBinary(const std::string& text, std::string& out);
  bool ReadList(const JsonArray& json, int depth, values::List& out);

  bool ReadMember(const std::string& text, std::string& out) {
    out = text;
    return true;
  }
  template <typename Member, typename ReadOne>
  bool ReadSet(Type type, const JsonArray& json, std::vector<Member>& members, ReadOne read);
  bool FailAsEmpty(Type type);
  bool FailAsRepeated(Type type, const JsonArray& json);

  MessageStyle style_;
  std::string error_;
};

// Returns whether `json` has the JSON type that an attribute of `type` needs. If not, the member
// counts as absent.
bool HasJsonTypeOf(Type type, const Json& json) {
  switch (type) {
    case Type::kString:
    case Type::kNumber:
    case Type::kBinary:
      return json.As<std::string>() != nullptr;
    case Type::kBool:
    case Type::kNull:
      return json.As<bool>() != nullptr;
    case Type::kMap:
      return json.As<JsonObject>() != nullptr;
    case Type::kList:
    case Type::kStringSet:
    case Type::kNumberSet:
    case Type::kBinarySet:
      return json.As<JsonArray>() != nullptr;
  }
  return false;
}

bool ValueReader::Read(const Json& json, int depth, Value& out) {
  if (depth > values::kDepthMax) {
    return Fail(kTooDeep);
  }
  const JsonObject* object = json.As<JsonObject>();
  const JsonMember* found = nullptr;
  Type type = Type::kNull;
  if (object != nullptr) {
    for (const JsonMember& member : object->members) {
      const std::optional<Type> named = values::ParseType(member.name);
      if (!named.has_value() || !HasJsonTypeOf(*named, member.value)) {
        continue;
      }
      if (found != nullptr && *named != type) {
        return Fail(kManyTypes);
      }
      found = &member;
      type = *named;
    }
  }
  return found == nullptr ? Fail(kNoType) : ReadAs(type, found->value, depth, out);
}

bool ValueReader::ReadAs(Type type, const Json& json, int depth, Value& out) {
  switch (type) {
    case Type::kString:
      out.data = *json.As<std::string>();
      return true;
    case Type::kNumber:
      return ReadNumber(*json.As<std::string>(), out.data.emplace<values::Decimal>());
    case Type::kBinary:
      return ReadBinary(*json.As<std::string>(), out.data.emplace<values::Binary>().bytes);
    case Type::kBool:
      out.data = *json.As<bool>();
      return true;
    case Type::kNull:
      out.data = values::Null{};
      return *json.As<bool>() ||
             Fail(
                 fmt::format("{}Null attribute value types must have the value of true", kInvalid));
    case Type::kMap:
      return ReadMap(*json.As<JsonObject>(), depth + 1, out.data.emplace<values::Map>());
    case Type::kList:
      return ReadList(*json.As<JsonArray>(), depth + 1, out.data.emplace<values::List>());
    case Type::kStringSet:
      return ReadSet(type, *json.As<JsonArray>(), out.data.emplace<values::StringSet>().members,
                     &ValueReader::ReadMember);
    case Type::kNumberSet:
      return ReadSet(type, *json.As<JsonArray>(), out.data.emplace<values::NumberSet>().members,
                     &ValueReader::ReadNumber);
    case Type::kBinarySet:
      return ReadSet(type, *json.As<JsonArray>(), out.data.emplace<values::BinarySet>().members,
                     &ValueReader::ReadBinary);
  }
  return false;
}

bool ValueReader::ReadNumber(const std::string& text, values::Decimal& out) {
  const auto parsed = values::Decimal::Parse(text);
  if (const auto* error = std::get_if<values::NumberError>(&parsed)) {
    const bool colon = text.empty() && style_ == MessageStyle::kCurrent;
    return Fail(values::ErrorMessage(*error, text) + (colon ? ": " : ""));
  }
  out = *std::get_if<values::Decimal>(&parsed);
  return true;
}

bool ValueReader::ReadBinary(const std::string& text, std::string& out) {
  if (const Status status = CheckBase64(text); !status) {
    return Fail(status.error().message);
  }
  out = DecodeBase64(text);
  return true;
}

bool ValueReader::ReadMap(const JsonObject& json, int depth, values::Map& out) {
  // Sorting first makes each insertion an append. Otherwise a large map would take quadratic time.
  std::vector<const JsonMember*> members;
  members.reserve(json.members.size());
  for (const JsonMember& member : json.members) {
    if (member.name.empty()) {
      return Fail("Empty attribute name");
    }
    members.push_back(&member);
  }
  std::stable_sort(members.begin(), members.end(),
                   [](const JsonMember* a, const JsonMember* b) { return a->name < b->name; });
  for (const JsonMember* member : members) {
    if (!Read(member->value, depth, out.Set(member->name, Value{}))) {
      return false;
    }
  }
  return true;
}

bool ValueReader::ReadList(const JsonArray& json, int depth, values::List& out) {
  out.resize(json.size());
  for (std::size_t i = 0; i < json.size(); ++i) {
    if (!Read(json[i], depth, out[i])) {
      return false;
    }
  }
  return true;
}

template <typename Member, typename ReadOne>
bool ValueReader::ReadSet(Type type, const JsonArray& json, std::vector<Member>& members,
                          ReadOne read) {
  if (json.empty()) {
    return FailAsEmpty(type);
  }
  members.resize(json.size());
  for (std::size_t i = 0; i < json.size(); ++i) {
    const auto* text = json[i].As<std::string>();
    if (text == nullptr) {
      return Fail(kNoType);
    }
    if (!(this->*read)(*text, members[i])) {
      return false;
    }
  }
  return values::SortMembers(members) || FailAsRepeated(type, json);
}

bool ValueReader::FailAsEmpty(Type type) {
  if (type == Type::kBinarySet) {
    return Fail(fmt::format("{}Binary sets should not be empty", kInvalid));
  }
  return Fail(fmt::format("{}An {} set  may not be empty", kInvalid,
                          type == Type::kStringSet ? "string" : "number"));
}

// Lists set members as the current message style does: sorted up to the first duplicate, and the
// rest in request order.
std::vector<std::string> ListedUpToRepeated(Type type, const JsonArray& json) {
  const auto bytes = [type](const std::string& text) {
    return type == Type::kBinarySet ? DecodeBase64(text) : text;
  };
  std::set<std::pair<std::string, std::string>> before;  // decoded bytes and original text
  std::size_t i = 0;
  for (; i < json.size(); ++i) {
    const std::string& text = *json[i].As<std::string>();
    if (!before.emplace(bytes(text), text).second) {
      break;
    }
  }
  std::vector<std::string> listed;
  for (const auto& [key, text] : before) {
    listed.push_back(fmt::format("\"{}\"", text));
  }
  for (; i < json.size(); ++i) {
    listed.push_back(fmt::format("\"{}\"", *json[i].As<std::string>()));
  }
  return listed;
}

bool ValueReader::FailAsRepeated(Type type, const JsonArray& json) {
  const bool current = style_ == MessageStyle::kCurrent;
  if (type == Type::kNumberSet) {
    return Fail(current ? fmt::format("{}Input collection contains duplicates.", kInvalid)
                        : "Input collection contains duplicates");
  }
  std::vector<std::string> listed;
  if (current) {
    listed = ListedUpToRepeated(type, json);
  } else {
    for (const Json& member : json) {
      listed.push_back(*member.As<std::string>());
    }
  }
  const bool binary = type == Type::kBinarySet;
  return Fail(fmt::format("{}Input collection [{}]{} contains duplicates.", kInvalid,
                          fmt::join(listed, binary && current ? "," : ", "),
                          binary ? "of type BS" : ""));
}

template <typename Members, typename WriteOne>
void WriteEach(const Members& members, JsonWriter& out, WriteOne write) {
  out.BeginArray();
  for (const auto& member : members) {
    write(member);
  }
  out.EndArray();
}

}  // namespace

Status CheckBase64(std::string_view text) {
  const auto error = [](std::string message) {
    return InvalidArgument("AttributeValue", "base64 with padding", std::move(message));
  };
  if (text.size() == 1) {
    return error("Buffer is too short for base64 encoding");
  }
  if (text.size() % 4 != 0) {
    return error(fmt::format(
        "Base64 encoded length is expected a multiple of 4 bytes but found: {}", text.size()));
  }
  const std::string_view digits = WithoutPadding(text);
  const auto is_digit = [](char c) {
    return absl::ascii_isalnum(static_cast<unsigned char>(c)) || c == '+' || c == '/';
  };
  // Before padding, the last digit has 2 or 4 unused bits. They are zero only in these digits.
  const std::string_view last_digits = digits.size() % 4 == 3 ? "AEIMQUYcgkosw048" : "AQgw";
  if (!std::all_of(digits.begin(), digits.end(), is_digit) ||
      (digits.size() % 4 != 0 && last_digits.find(digits.back()) == std::string_view::npos)) {
    return error("Invalid last non-pad Base64 character dectected");
  }
  return {};
}

Result<Value> ValueFromJson(const Json& json, MessageStyle style) {
  ValueReader reader(style);
  Value value;
  if (!reader.Read(json, 0, value)) {
    return InvalidValue(reader.TakeError());
  }
  return value;
}

Result<values::Map> ItemFromJson(const JsonObject& json, MessageStyle style) {
  ValueReader reader(style);
  values::Map item;
  if (!reader.ReadMap(json, 0, item)) {
    return InvalidValue(reader.TakeError());
  }
  return item;
}

void WriteValue(const Value& value, JsonWriter& out) {
  out.BeginObject();
  out.Name(values::TypeName(value.type()));
  const auto text = [&out](const std::string& member) { out.String(member); };
  const auto number = [&out](const values::Decimal& member) { out.String(member.ToString()); };
  const auto binary = [&out](const std::string& member) { out.String(absl::Base64Escape(member)); };
  std::visit(Overloaded{
                 text,
                 number,
                 [&](const values::Binary& data) { binary(data.bytes); },
                 [&out](bool data) { out.Bool(data); },
                 [&out](values::Null) { out.Bool(true); },
                 [&out](const values::Map& data) { WriteItem(data, out); },
                 [&out](const values::List& data) {
                   WriteEach(data, out, [&out](const Value& member) { WriteValue(member, out); });
                 },
                 [&](const values::StringSet& data) { WriteEach(data.members, out, text); },
                 [&](const values::NumberSet& data) { WriteEach(data.members, out, number); },
                 [&](const values::BinarySet& data) { WriteEach(data.members, out, binary); },
             },
             value.data);
  out.EndObject();
}

void WriteItem(const values::Map& item, JsonWriter& out) {
  out.BeginObject();
  for (const values::Attribute& attribute : item) {
    out.Name(attribute.name);
    WriteValue(attribute.value, out);
  }
  out.EndObject();
}

}  // namespace holdfast::dynamodb
