// Converts DynamoDB's JSON to attribute values. It counts their size as it goes, so that it can
// stop at a limit.
#include <algorithm>
#include <set>
#include <utility>

#include <absl/strings/escaping.h>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "dynamodb/protocol/json_node.h"
#include "dynamodb/protocol/value_json.h"
#include "dynamodb/protocol/value_json_containers.h"
#include "dynamodb/values/limits.h"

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

// An error message lists at most this many members of a set, and about 400 KB of them.
constexpr std::size_t kListedMembersMax = 10'000;

Error InvalidValue(std::string message) {
  return InvalidArgument("AttributeValue", "one of the types of DynamoDB", std::move(message));
}

// `text` must have passed CheckBase64, which is stricter than Abseil.
std::string DecodeBase64(const std::string& text) {
  std::string bytes;
  absl::Base64Unescape(text, &bytes);
  return bytes;
}

// Returns the JSON type that an attribute of `type` needs. Any other member counts as absent.
JsonKind JsonKindFor(Type type) {
  switch (type) {
    case Type::kString:
    case Type::kNumber:
    case Type::kBinary:
      return JsonKind::kString;
    case Type::kBool:
    case Type::kNull:
      return JsonKind::kBool;
    case Type::kMap:
      return JsonKind::kObject;
    case Type::kList:
    case Type::kStringSet:
    case Type::kNumberSet:
    case Type::kBinarySet:
      break;
  }
  return JsonKind::kArray;
}

// Lists set members as the current message style does: sorted up to the first duplicate, and the
// rest in request order.
std::vector<std::string> ListedUpToRepeated(Type type, const std::vector<std::string>& texts) {
  std::set<std::pair<std::string, std::string>> before;  // decoded bytes and original text
  auto text = texts.begin();
  while (text != texts.end() &&
         before.emplace(type == Type::kBinarySet ? DecodeBase64(*text) : *text, *text).second) {
    ++text;
  }
  std::vector<std::string> listed;
  for (const auto& [key, original] : before) {
    listed.push_back(fmt::format("\"{}\"", original));
  }
  for (; text != texts.end(); ++text) {
    listed.push_back(fmt::format("\"{}\"", *text));
  }
  return listed;
}

// Converts nodes of json_node.h to values. Its methods return false at the first error, or as soon
// as all that it has read exceeds `bytes_max` or values::kMemberMemoryMax. TakeError then returns
// the message.
class ValueReader {
 public:
  ValueReader(MessageStyle style, std::size_t bytes_max) : style_(style), bytes_max_(bytes_max) {}

  // `depth` is the number of enclosing maps and lists.
  template <typename Node>
  bool Read(Node& node, int depth, Value& out);
  template <typename Node>
  bool ReadAttribute(const std::string& name, Node& node, int depth, Value& out) {
    if (name.empty() || name.size() > values::kNameBytesMax) {
      return Fail(name.empty() ? "Empty attribute name" : values::kNameTooLarge);
    }
    memory_ += sizeof(values::Attribute);
    return Read(node, depth, out) && Count(name.size() + (depth == 0 ? 0 : values::kMemberBytes));
  }
  template <typename Node>
  bool ReadMap(Node& node, int depth, values::Map& out) {
    return BuildMap(node, out, [&](const std::string& name, auto& member, Value& value) {
      return ReadAttribute(name, member, depth, value);
    });
  }

  std::string TakeError() { return std::move(error_); }
  bool is_too_large() const { return bytes_ > bytes_max_ || memory_ > values::kMemberMemoryMax; }

 private:
  bool Fail(std::string_view message) {
    error_ = message;
    return false;
  }
  bool Count(std::size_t bytes) {
    bytes_ += bytes;
    return !is_too_large() || Fail(kItemTooLarge);
  }

  template <typename Node>
  bool ReadAs(Type type, Node& node, int depth, Value& out);
  bool ReadString(const Json& json, std::string& out) {
    out = *json.As<std::string>();
    return Count(out.size());
  }
  bool ReadNumber(const Json& json, values::Decimal& out);
  bool ReadBinary(const Json& json, std::string& out);
  template <typename Node>
  bool ReadList(Node& node, int depth, values::List& out);
  template <typename Node, typename Member>
  bool ReadSet(Type type, Node& node, std::vector<Member>& members,
               bool (ValueReader::*read)(const Json&, Member&));
  bool FailAsEmpty(Type type);
  bool FailAsRepeated(Type type, const std::vector<std::string>& texts);

  MessageStyle style_;
  std::size_t bytes_max_;
  std::size_t bytes_ = 0;   // as values::SizeOf counts them
  std::size_t memory_ = 0;  // as values::MemberMemoryOf counts it
  std::string error_;
};

template <typename Node>
bool ValueReader::Read(Node& node, int depth, Value& out) {
  if (depth > values::kDepthMax) {
    return Fail(kTooDeep);
  }
  if (KindOf(node) != JsonKind::kObject) {
    return Fail(kNoType);
  }
  std::optional<Type> found;
  bool is_valid = false;
  // The loop continues after an invalid value, because a second type is reported first.
  const bool has_one_type = ForEachMember(node, [&](const std::string& name, auto& member) {
    const std::optional<Type> type = values::ParseType(name);
    if (!type.has_value() || KindOf(member) != JsonKindFor(*type)) {
      return true;
    }
    if (found.has_value() && found != type) {
      return Fail(kManyTypes);
    }
    found = type;
    is_valid = ReadAs(*type, member, depth, out);
    return true;
  });
  return found.has_value() ? has_one_type && is_valid : Fail(kNoType);
}

template <typename Node>
bool ValueReader::ReadAs(Type type, Node& node, int depth, Value& out) {
  switch (type) {
    case Type::kString:
      return ReadString(ReadShallow(node), out.data.emplace<std::string>());
    case Type::kNumber:
      return ReadNumber(ReadShallow(node), out.data.emplace<values::Decimal>());
    case Type::kBinary:
      return ReadBinary(ReadShallow(node), out.data.emplace<values::Binary>().bytes);
    case Type::kBool:
      out.data = std::get<bool>(ReadShallow(node).data);
      return Count(1);
    case Type::kNull:
      out.data = values::Null{};
      return std::get<bool>(ReadShallow(node).data)
                 ? Count(1)
                 : Fail(fmt::format("{}Null attribute value types must have the value of true",
                                    kInvalid));
    case Type::kMap:
      return ReadMap(node, depth + 1, out.data.emplace<values::Map>()) &&
             Count(values::kContainerBytes);
    case Type::kList:
      return ReadList(node, depth + 1, out.data.emplace<values::List>()) &&
             Count(values::kContainerBytes);
    case Type::kStringSet:
      return ReadSet(type, node, out.data.emplace<values::StringSet>().members,
                     &ValueReader::ReadString);
    case Type::kNumberSet:
      return ReadSet(type, node, out.data.emplace<values::NumberSet>().members,
                     &ValueReader::ReadNumber);
    case Type::kBinarySet:
      return ReadSet(type, node, out.data.emplace<values::BinarySet>().members,
                     &ValueReader::ReadBinary);
  }
  return false;
}

bool ValueReader::ReadNumber(const Json& json, values::Decimal& out) {
  const std::string& text = *json.As<std::string>();
  const auto parsed = values::Decimal::Parse(text);
  if (const auto* error = std::get_if<values::NumberError>(&parsed)) {
    const bool colon = text.empty() && style_ == MessageStyle::kCurrent;
    return Fail(
        values::ErrorMessage(*error, std::string_view(text).substr(0, values::kItemBytesMax)) +
        (colon ? ": " : ""));
  }
  out = *std::get_if<values::Decimal>(&parsed);
  return Count(out.Size());
}

bool ValueReader::ReadBinary(const Json& json, std::string& out) {
  const std::string& text = *json.As<std::string>();
  if (const Status status = CheckBase64(text); !status) {
    return Fail(status.error().message);
  }
  out = DecodeBase64(text);
  return Count(out.size());
}

template <typename Node>
bool ValueReader::ReadList(Node& node, int depth, values::List& out) {
  return BuildVector(node, out, [&](auto& element, Value& value) {
    memory_ += sizeof value;
    return Count(values::kMemberBytes) && Read(element, depth, value);
  });
}

template <typename Node, typename Member>
bool ValueReader::ReadSet(Type type, Node& node, std::vector<Member>& members,
                          bool (ValueReader::*read)(const Json&, Member&)) {
  auto&& again = Bookmark(node);
  // Empty members add nothing to the size, so the second one must end the loop.
  int empty_members = 0;
  const bool is_complete = BuildVector(node, members, [&](auto& element, Member& member) {
    if (KindOf(element) != JsonKind::kString) {
      return Fail(kNoType);
    }
    memory_ += sizeof member;
    const std::size_t before = bytes_;
    return (this->*read)(ReadShallow(element), member) && (bytes_ > before || ++empty_members < 2);
  });
  if (!is_complete && empty_members < 2) {
    return false;
  }
  if (members.empty()) {
    return FailAsEmpty(type);
  }
  if (values::SortMembers(members)) {
    return true;
  }
  std::vector<std::string> texts;
  std::size_t bytes = 0;
  ForEachElement(again, [&](auto& element) {
    const Json& json = ReadShallow(element);
    if (const auto* text = json.As<std::string>()) {
      texts.push_back(text->substr(0, values::kItemBytesMax));
      bytes += text->size();
    }
    return texts.size() < kListedMembersMax && bytes < values::kItemBytesMax;
  });
  return FailAsRepeated(type, texts);
}

bool ValueReader::FailAsEmpty(Type type) {
  if (type == Type::kBinarySet) {
    return Fail(fmt::format("{}Binary sets should not be empty", kInvalid));
  }
  return Fail(fmt::format("{}An {} set  may not be empty", kInvalid,
                          type == Type::kStringSet ? "string" : "number"));
}

bool ValueReader::FailAsRepeated(Type type, const std::vector<std::string>& texts) {
  const bool current = style_ == MessageStyle::kCurrent;
  if (type == Type::kNumberSet) {
    return Fail(current ? fmt::format("{}Input collection contains duplicates.", kInvalid)
                        : "Input collection contains duplicates");
  }
  const std::vector<std::string> listed = current ? ListedUpToRepeated(type, texts) : texts;
  const bool binary = type == Type::kBinarySet;
  return Fail(fmt::format("{}Input collection [{}]{} contains duplicates.", kInvalid,
                          fmt::join(listed, binary && current ? "," : ", "),
                          binary ? "of type BS" : ""));
}

}  // namespace

Result<Value> ValueFromJson(const Json& json, MessageStyle style, std::size_t bytes_max) {
  ValueReader reader(style, bytes_max);
  Value value;
  if (!reader.Read(json, 0, value)) {
    return InvalidValue(reader.TakeError());
  }
  return value;
}

Result<values::Map> ItemFromJson(const JsonObject& json, MessageStyle style,
                                 std::size_t bytes_max) {
  ValueReader reader(style, bytes_max);
  values::Map item;
  if (!reader.ReadMap(json, 0, item)) {
    return InvalidValue(reader.TakeError());
  }
  return item;
}

Result<values::Map> KeyFromJson(const JsonObject& json, MessageStyle style) {
  // No key has this many attributes, even that of an index.
  constexpr std::size_t kAttributesMax = 16;
  ValueReader reader(style, values::kItemBytesMax);
  values::Map key;
  std::size_t attributes = 0;
  const bool is_complete =
      BuildMap(json, key, [&](const std::string& name, auto& member, Value& value) {
        ++attributes;
        // Beyond the limit, the reader still stores a scalar, and stops early in any other value.
        return reader.ReadAttribute(name, member, 0, value) ||
               (reader.is_too_large() && attributes < kAttributesMax);
      });
  if (!is_complete && !reader.is_too_large()) {
    return InvalidValue(reader.TakeError());
  }
  return key;
}

Result<values::Map> PlaceholderValuesFromJson(const JsonObject& json, MessageStyle style) {
  // The expressions of a request can use only a few thousand placeholders.
  constexpr std::size_t kPlaceholdersMax = 100'000;
  ValueReader reader(style, kSubstitutionBytesMax);
  values::Map placeholders;
  std::size_t count = 0;
  std::string invalid;
  if (BuildMap(json, placeholders, [&](const std::string& name, auto& member, Value& value) {
        const bool is_valid = ++count <= kPlaceholdersMax && reader.Read(member, 0, value);
        if (!is_valid) {
          invalid = name;
        }
        return is_valid;
      })) {
    return placeholders;
  }
  if (reader.is_too_large() || count > kPlaceholdersMax) {
    return InvalidValue("ExpressionAttributeValues exceeds max size");
  }
  return InvalidValue(
      style == MessageStyle::kCurrent
          ? reader.TakeError()
          : fmt::format("ExpressionAttributeValues contains invalid value: {} for key {}",
                        reader.TakeError(), invalid));
}

}  // namespace holdfast::dynamodb
