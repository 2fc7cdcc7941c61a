// Holds the reflective conversion, and the exceptions to "same values, same errors".
#include "service/api/json/oracle.h"

#include <algorithm>
#include <cstddef>
#include <set>
#include <vector>

#include <fmt/format.h>
#include <google/protobuf/duration.pb.h>
#include <google/protobuf/message.h>
#include <google/protobuf/util/json_util.h>
#include <nlohmann/json.hpp>

#include "common/base/check.h"
#include "common/base/protobuf_versions.h"
#include "common/base/utf8.h"
#include "service/api/json/read.h"

namespace holdfast::api {
namespace {

using google::protobuf::Message;

constexpr std::string_view kByteOrderMark = "\xef\xbb\xbf";
constexpr std::string_view kUnknownField = ": Cannot find field.";
constexpr int kProtobufDepthMax = 100;

// Returns the field in an error of protobuf, which has the form "(a.b): invalid value ...",
// "a: Cannot find field." or "(a) b: Cannot find field.". It is empty if the error names none.
std::string FieldIn(std::string_view message) {
  std::string field;
  if (message.starts_with('(')) {
    const std::size_t end = message.find(')');
    field = message.substr(1, end - 1);
    message.remove_prefix(std::min(message.size(), end + 1));
  }
  const std::size_t unknown = message.find(kUnknownField);
  if (unknown != std::string_view::npos) {
    std::string_view name = message.substr(0, unknown);
    name.remove_prefix(std::min(name.size(), name.find_first_not_of(' ')));
    field += (field.empty() ? "" : ".") + std::string(name);
  }
  return field;
}

Status ReadReflectively(const std::string& json, Message& message) {
  // The parser of protobuf accepts more than JSON, such as single quotes.
  if (!nlohmann::json::accept(json)) {
    return InvalidArgument("body", "one JSON object in UTF-8", "the body is not valid JSON");
  }
  const ProtobufLogSilencer silencer;
  const auto status = google::protobuf::util::JsonStringToMessage(json, &message);
  if (status.ok()) {
    return {};
  }
  const std::string field = FieldIn(std::string(status.message()));
  const std::string type(message.GetDescriptor()->full_name());
  if (field.empty()) {
    return InvalidArgument("body", "JSON for " + type, "the body is not valid JSON for " + type);
  }
  return InvalidArgument(field, "JSON for " + type, std::string(status.message()));
}

std::string ResultText(const Status& status, const Message& message) {
  if (status.ok()) {
    return "accepted: " + message.ShortDebugString();
  }
  const Error& error = status.error();
  return fmt::format("error {} in [{}], limit [{}]: {}", static_cast<int>(error.code), error.field,
                     error.limit, error.message);
}

// What the exceptions ask about a text.
struct TextTraits {
  int depth = 0;
  bool has_empty_name = false;
  bool has_repeated_name = false;  // Names in different objects count too.
  bool has_misleading_text = false;
};

TextTraits TraitsOf(const std::string& json) {
  using Event = nlohmann::json::parse_event_t;
  TextTraits traits;
  std::set<std::string> names;
  const auto observe = [&](int depth, Event event, const nlohmann::json& value) {
    traits.depth = std::max(traits.depth, depth);
    if (const auto* text = value.get_ptr<const std::string*>()) {
      const bool is_name = event == Event::key;
      traits.has_repeated_name |= is_name && !names.insert(*text).second;
      traits.has_empty_name |= is_name && text->empty();
      traits.has_misleading_text |= text->find(kUnknownField.substr(1)) != std::string::npos ||
                                    (is_name && text->find_first_of(" (") == 0);
    }
    return true;
  };
  const nlohmann::json ignored = nlohmann::json::parse(json, observe, /*allow_exceptions=*/false);
  return traits;
}

// Returns why the generated code may fail with `actual` although protobuf's result is `expected`,
// or nothing if it may not. No exception lets it accept more, or read another value.
std::string ExceptionFor(const std::string& json, const Status& expected, const Error& actual) {
  const TextTraits traits = TraitsOf(json);
  // Protobuf stops at 100 levels of objects, and flattens any number of lists. Our parser stops at
  // 250 levels of either kind.
  if (traits.depth >= kProtobufDepthMax && (!expected.ok() || actual.field == "body")) {
    return "deep nesting";
  }
  // In an element of a list, protobuf takes the empty name for that of the list, and stores the
  // value in whichever field of the element has the list's number.
  if (traits.has_empty_name && actual.message.ends_with("must have a name.")) {
    return "empty name";
  }
  // For an object in place of a map's string, protobuf reads on as if that were an entry
  // of the map. It may even accept the object, and store bytes of its own encoding.
  if (actual.field.ends_with("].value.key") || actual.field.ends_with("].value.value")) {
    return "entry within a map";
  }
  if (expected.ok()) {
    return "";
  }
  // Both fail for "body". The old check of the syntax overlooked these, so its wording differed.
  if ((json.starts_with(kByteOrderMark) || json.find('\0') != std::string::npos) &&
      actual.field == "body") {
    return "zero byte or second byte order mark";
  }
  // FieldIn cuts the field out of the message, and is misled by a client's text in it.
  return traits.has_misleading_text ? "misleading text" : "";
}

// Returns whether a duration in the message has positive seconds and negative nanoseconds.
bool HasMixedSigns(const Message& message) {
  if (const auto* duration = dynamic_cast<const google::protobuf::Duration*>(&message)) {
    return duration->seconds() > 0 && duration->nanos() < 0;
  }
  const google::protobuf::Reflection& reflection = *message.GetReflection();
  std::vector<const google::protobuf::FieldDescriptor*> fields;
  reflection.ListFields(message, &fields);
  return std::ranges::any_of(fields, [&](const auto* field) {
    if (field->message_type() == nullptr) {
      return false;
    }
    if (!field->is_repeated()) {
      return HasMixedSigns(reflection.GetMessage(message, field));
    }
    bool found = false;
    for (int index = 0; index < reflection.FieldSize(message, field); ++index) {
      found |= HasMixedSigns(reflection.GetRepeatedMessage(message, field, index));
    }
    return found;
  });
}

}  // namespace

std::unique_ptr<Message> NewMessage(std::string_view full_name) {
  const auto* type = google::protobuf::DescriptorPool::generated_pool()->FindMessageTypeByName(
      std::string(full_name));
  HF_CHECK(type != nullptr, "the message is linked");
  return std::unique_ptr<Message>(
      google::protobuf::MessageFactory::generated_factory()->GetPrototype(type)->New());
}

ReadComparison CompareReading(const MessageSchema& schema, const std::string& text) {
  const std::string json =
      text.substr(text.starts_with(kByteOrderMark) ? kByteOrderMark.size() : 0);
  const std::unique_ptr<Message> expected_message = NewMessage(schema.full_name);
  const std::unique_ptr<Message> actual_message = NewMessage(schema.full_name);
  const Status expected = ReadReflectively(json, *expected_message);
  const Status actual = ReadRequest(text, schema, *actual_message);
  const std::string expected_text = ResultText(expected, *expected_message);
  const std::string actual_text = ResultText(actual, *actual_message);
  const bool is_comparable =
      kOracleIsExact || (expected.ok() && actual.ok() && !TraitsOf(json).has_repeated_name);
  if (expected_text == actual_text || !is_comparable) {
    return {actual.ok(), "", ""};
  }
  const std::string exception = actual.ok() ? "" : ExceptionFor(json, expected, actual.error());
  if (!exception.empty()) {
    return {false, exception, ""};
  }
  return {actual.ok(), "",
          fmt::format("{} from {}\n  protobuf:  {}\n  generated: {}", schema.full_name, text,
                      expected_text, actual_text)};
}

std::string ComparePrinting(const ResponsePrinter& printer, const Message& response) {
  const std::string actual = printer.print(response);
  HF_CHECK(nlohmann::json::accept(actual), "every response is JSON");
  const ProtobufLogSilencer silencer;
  // Parsing checks that all strings are UTF-8.
  if (!NewMessage(printer.full_name)->ParseFromString(response.SerializeAsString())) {
    return "";
  }
  const auto options = CompleteJsonOptions();
  std::string expected;
  if (!google::protobuf::util::MessageToJsonString(response, &expected, options).ok() ||
      expected == actual || HasMixedSigns(response)) {
    return "";
  }
  // The newer printer has another order of fields.
  if (!kOracleIsExact && nlohmann::json::parse(expected) == nlohmann::json::parse(actual)) {
    return "";
  }
  return fmt::format("{}\n  protobuf:  {}\n  generated: {}", printer.full_name, expected, actual);
}

}  // namespace holdfast::api
