// Walks simdjson's output along the schema of a request. Reading continues after an error, because
// the response reports the last one.
#include "service/api/json/read.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <utility>

#include <absl/container/flat_hash_set.h>
#include <fmt/format.h>
#include <google/protobuf/duration.pb.h>
#include <simdjson.h>

#include "common/json/reader/document.h"
#include "service/api/json/parse.h"
#include "service/api/json/write.h"

namespace holdfast::api {
namespace {

using google::protobuf::Duration;
using google::protobuf::Message;
using simdjson::dom::element;
using simdjson::dom::element_type;

constexpr std::string_view kTypeUrlPrefix = "type.googleapis.com/";
constexpr std::string_view kNameMissing = "Proto fields must have a name.";

// A duration may also be written as an object with these fields.
constexpr std::array<FieldSchema, 2> kDurationFields = {{
    {.name = "seconds",
     .camel_case_name = "seconds",
     .type = FieldType::kInt64,
     .set =
         [](Message& parent, const FieldValue& value) {
           static_cast<Duration&>(parent).set_seconds(static_cast<std::int64_t>(value.number));
         }},
    {.name = "nanos",
     .camel_case_name = "nanos",
     .type = FieldType::kInt32,
     .set =
         [](Message& parent, const FieldValue& value) {
           static_cast<Duration&>(parent).set_nanos(static_cast<std::int32_t>(value.number));
         }},
}};
constexpr MessageSchema kDurationSchema = {"google.protobuf.Duration", kDurationFields};

const MessageSchema& SchemaOf(const FieldSchema& field) {
  return field.type == FieldType::kDuration ? kDurationSchema : *field.message;
}

// Returns the type as errors name it.
std::string TypeText(const FieldSchema& field) {
  switch (field.type) {
    case FieldType::kBool:
      return "TYPE_BOOL";
    case FieldType::kInt32:
      return "TYPE_INT32";
    case FieldType::kInt64:
      return "TYPE_INT64";
    case FieldType::kSint64:
      return "TYPE_SINT64";
    case FieldType::kUint32:
      return "TYPE_UINT32";
    case FieldType::kUint64:
      return "TYPE_UINT64";
    case FieldType::kString:
      return "TYPE_STRING";
    case FieldType::kEnum:
    case FieldType::kStringMap:
    case FieldType::kDuration:
    case FieldType::kMessage:
      break;
  }
  return std::string(kTypeUrlPrefix).append(field.type_name);
}

// Returns a value other than an object, a list or null as errors show it.
std::string ValueText(element value) {
  if (value.is_string()) {
    return fmt::format("\"{}\"", value.get_string().value_unsafe());
  }
  return value.type() == element_type::DOUBLE ? DoubleText(value.get_double().value_unsafe())
                                              : simdjson::minify(value);
}

// Accepts an integer, a string of digits, or a number such as 1e3 or 5.0, within the type's range.
template <typename Integer>
std::optional<std::uint64_t> ToInteger(element value) {
  const auto checked = [](auto number) -> std::optional<std::uint64_t> {
    if (!number || !std::in_range<Integer>(*number)) {
      return std::nullopt;
    }
    return static_cast<std::uint64_t>(*number);
  };
  using Limits = std::numeric_limits<Integer>;
  if (std::string_view text; value.get(text) == simdjson::SUCCESS) {
    return Limits::is_signed ? checked(ParseSignedText(text)) : checked(ParseUnsignedText(text));
  }
  if (std::int64_t number = 0; value.get(number) == simdjson::SUCCESS) {
    return checked(std::optional(number));
  }
  if (std::uint64_t number = 0; value.get(number) == simdjson::SUCCESS) {
    return checked(std::optional(number));
  }
  if (double number = 0; value.get(number) == simdjson::SUCCESS && std::trunc(number) == number &&
                         number >= static_cast<double>(Limits::min()) &&
                         number < std::ldexp(1.0, Limits::digits)) {
    return static_cast<std::uint64_t>(static_cast<Integer>(number));
  }
  return std::nullopt;
}

std::optional<std::uint64_t> ToBool(element value) {
  if (bool flag = false; value.get(flag) == simdjson::SUCCESS) {
    return flag;
  }
  return value.is_string() ? ParseBoolText(value.get_string().value_unsafe()) : std::nullopt;
}

// A number need not belong to a declared value, unless it is written as a string.
std::optional<std::uint64_t> ToEnum(element value, EnumSchema values) {
  std::string_view text;
  if (value.get(text) != simdjson::SUCCESS) {
    return ToInteger<std::int32_t>(value);
  }
  const std::optional<std::int64_t> number = ParseSignedText(text);
  const auto found = std::ranges::find_if(values, [&](const EnumValue& declared) {
    return declared.name == text || declared.number == number;
  });
  return found == values.end() ? std::nullopt
                               : std::optional(static_cast<std::uint64_t>(found->number));
}

// Returns nothing if the value does not fit the field.
std::optional<FieldValue> ToFieldValue(element value, const FieldSchema& field) {
  std::optional<std::uint64_t> number;
  switch (field.type) {
    case FieldType::kString:
      if (std::string_view text; value.get(text) == simdjson::SUCCESS) {
        return FieldValue{.text = text};
      }
      break;
    case FieldType::kBool:
      number = ToBool(value);
      break;
    case FieldType::kInt32:
      number = ToInteger<std::int32_t>(value);
      break;
    case FieldType::kInt64:
    case FieldType::kSint64:
      number = ToInteger<std::int64_t>(value);
      break;
    case FieldType::kUint32:
      number = ToInteger<std::uint32_t>(value);
      break;
    case FieldType::kUint64:
      number = ToInteger<std::uint64_t>(value);
      break;
    case FieldType::kEnum:
      number = ToEnum(value, field.values);
      break;
    case FieldType::kStringMap:
    case FieldType::kDuration:
    case FieldType::kMessage:
      break;
  }
  return number ? std::optional(FieldValue{.number = *number}) : std::nullopt;
}

// One step of the path to a value, such as `prices[2]`. The steps live on the stack, and become
// text only for an error. A null step is the request itself.
struct PathStep {
  const PathStep* parent = nullptr;
  std::string_view name{};  // It is empty for a list within a list.
  std::size_t count = 0;    // The elements so far, if this is a list or a map.
};

std::string PathText(const PathStep* step) {
  if (step == nullptr) {
    return "";
  }
  std::string text = PathText(step->parent);
  text.append(text.empty() || step->name.empty() ? "" : ".").append(step->name);
  return step->count == 0 ? text : fmt::format("{}[{}]", text, step->count - 1);
}

// A field of one object of the text.
struct Target {
  Message& parent;
  const FieldSchema& field;
  std::string_view name;  // as the text spells it
};

class RequestReader {
 public:
  explicit RequestReader(const MessageSchema& schema) : schema_(schema) {}

  Status Read(element root, Message& request) {
    if (!root.is_object()) {
      return ErrorIn("", "");
    }
    ReadObject(root, schema_, request, nullptr);
    // A text can have thousands of errors at the end of a long path. The first pass therefore only
    // counts them, and a second one describes the last.
    if (error_count_ > 0) {
      reported_error_ = std::exchange(error_count_, 0);
      ReadObject(root, schema_, request, nullptr);
    }
    return std::move(status_);
  }

 private:
  void ReadObject(element object, const MessageSchema& schema, Message& message,
                  const PathStep* path) {
    std::uint64_t oneofs_set = 0;
    for (const auto [name, value] : simdjson::dom::object(object)) {
      const auto field = std::ranges::find_if(schema.fields, [&key = name](const FieldSchema& any) {
        return any.name == key || any.camel_case_name == key;
      });
      if (field == schema.fields.end()) {
        FailUnknown(path, name);
      } else if (!value.is_null()) {
        ReadMember(value, {message, *field, name}, path, oneofs_set);
      }
    }
  }

  // `path` leads to the object that has the member.
  void ReadMember(element value, const Target& target, const PathStep* path,
                  std::uint64_t& oneofs_set) {
    const FieldSchema& field = target.field;
    const bool is_map = field.type == FieldType::kStringMap;
    PathStep step{path, field.name};
    if (value.is_array()) {
      if (is_map) {
        FailValue(path, fmt::format("Cannot bind a list to map for field '{}'.", target.name),
                  "Map");
      } else if (field.repeated) {
        ReadList(value, target, step);
      } else {
        FailName(path, target.name, "Proto field is not repeating, cannot start list.");
      }
    } else if (value.is_object() && is_map) {
      ReadMap(value, target, step);
    } else if (value.is_object() && field.open == nullptr) {
      FailObject(path, field);
    } else if (field.oneof.empty() || ClaimOneof(target, path, oneofs_set)) {
      // A repeated field also accepts a single value.
      ReadValue(value, target, step);
    }
  }

  bool ClaimOneof(const Target& target, const PathStep* path, std::uint64_t& oneofs_set) {
    const std::uint64_t bit = std::uint64_t{1} << target.field.oneof_index;
    if ((oneofs_set & bit) != 0) {
      FailValue(path,
                fmt::format("oneof field '{}' is already set. Cannot set '{}'", target.field.oneof,
                            target.name),
                "oneof");
      return false;
    }
    oneofs_set |= bit;
    return true;
  }

  // Lists within the list are flattened, and nulls are skipped. The parser has bounded the depth.
  void ReadList(element list, const Target& target, PathStep& step) {
    for (const element value : simdjson::dom::array(list)) {
      if (value.is_array()) {
        PathStep inner{&step};
        ReadList(value, target, inner);
      } else if (value.is_object() && target.field.open == nullptr) {
        FailObject(&step, target.field);
      } else if (!value.is_null()) {
        ++step.count;
        ReadValue(value, target, step);
      }
    }
  }

  // `value` is not a list or null, and is an object only if the field is a message or a duration.
  void ReadValue(element value, const Target& target, const PathStep& step) {
    const FieldSchema& field = target.field;
    if (value.is_object()) {
      ReadObject(value, SchemaOf(field), *field.open(target.parent), &step);
    } else if (field.type == FieldType::kDuration) {
      ReadDuration(value, target, step);
    } else if (const std::optional<FieldValue> converted = ToFieldValue(value, field)) {
      field.set(target.parent, *converted);
    } else {
      FailValue(&step, ValueText(value), TypeText(field));
    }
  }

  void ReadDuration(element value, const Target& target, const PathStep& step) {
    const auto fail = [&](std::string_view error) {
      FailValue(&step, fmt::format("Field '{}', {}", target.name, error), TypeText(target.field));
    };
    if (!value.is_string()) {
      return fail("Invalid data type for duration, value is " + ValueText(value));
    }
    const ParsedDuration parsed = ParseDurationText(value.get_string().value_unsafe());
    if (!parsed.error.empty()) {
      return fail(parsed.error);
    }
    auto& duration = static_cast<Duration&>(*target.field.open(target.parent));
    duration.set_seconds(parsed.seconds);
    duration.set_nanos(parsed.nanos);
  }

  void ReadMap(element object, const Target& target, PathStep& step) {
    absl::flat_hash_set<std::string_view> keys;
    for (const auto [key, value] : simdjson::dom::object(object)) {
      if (!keys.insert(key).second) {
        FailName(&step, key, fmt::format("Repeated map key: '{}' is already set.", key));
        continue;
      }
      ++step.count;
      if (std::string_view text; value.is_null() || value.get(text) == simdjson::SUCCESS) {
        target.field.set(target.parent, {.text = text, .key = key});
      } else {
        FailMapValue({&step, "value"}, key, value);
      }
    }
  }

  void FailMapValue(const PathStep& step, std::string_view key, element value) {
    if (value.is_object()) {
      // An empty object is reported only if there is no other error.
      if (error_count_ == 0 && CountError()) {
        status_ = ErrorIn("", "");
      }
      for (const simdjson::dom::key_value_pair member : simdjson::dom::object(value)) {
        FailUnknown(&step, member.key);
      }
    } else if (!value.is_array()) {
      FailValue(&step, ValueText(value), "TYPE_STRING");
    } else if (simdjson::dom::array(value).size() == 0) {
      FailValue(&step, fmt::format("Cannot have repeated items ('{}') within a map.", key), "Map");
    } else {
      FailName(&step, "", kNameMissing);
    }
  }

  void FailObject(const PathStep* path, const FieldSchema& field) {
    FailValue(path, "Starting an object on a scalar field", field.name);
  }

  void FailUnknown(const PathStep* path, std::string_view name) {
    if (name.empty()) {
      FailName(path, name, kNameMissing);
    } else if (CountError()) {
      const std::string where = PathText(path);
      const std::string error = fmt::format("{}: Cannot find field.", name);
      status_ = where.empty() ? ErrorIn(std::string(name), error)
                              : ErrorIn(fmt::format("{}.{}", where, name),
                                        fmt::format("({}) {}", where, error));
    }
  }

  void FailName(const PathStep* path, std::string_view name, std::string_view error) {
    if (CountError()) {
      const std::string where = PathText(path);
      status_ = ErrorIn(where, fmt::format("({}) {}: {}", where, name, error));
    }
  }

  void FailValue(const PathStep* path, std::string_view value, std::string_view type) {
    if (CountError()) {
      const std::string where = PathText(path);
      status_ =
          ErrorIn(where, fmt::format("({}): invalid value {} for type {}", where, value, type));
    }
  }

  // Returns whether this error is the one to report.
  bool CountError() { return ++error_count_ == reported_error_; }

  // An error without a field is reported for the body as a whole.
  Error ErrorIn(const std::string& field, const std::string& message) const {
    const std::string limit = std::string("JSON for ").append(schema_.full_name);
    return field.empty() ? InvalidArgument("body", limit, "the body is not valid " + limit)
                         : InvalidArgument(field, limit, message);
  }

  const MessageSchema& schema_;
  std::size_t error_count_ = 0;
  std::size_t reported_error_ = 0;
  Status status_;
};

}  // namespace

Status ReadRequest(std::string_view text, const MessageSchema& schema, Message& request) {
  element root;
  if (!json::ParseDocumentLeniently(text, root).ok()) {
    return InvalidArgument("body", "one JSON object in UTF-8", "the body is not valid JSON");
  }
  return RequestReader(schema).Read(root, request);
}

}  // namespace holdfast::api
