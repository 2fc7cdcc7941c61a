// The tables in which the generated code describes the messages of the API.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

namespace google::protobuf {
class Message;
}

namespace holdfast::api {

struct EnumValue {
  std::string_view name;
  std::int32_t number;
};
using EnumSchema = std::span<const EnumValue>;

// A value that has been checked against the type of its field.
struct FieldValue {
  std::uint64_t number = 0;  // An integer in two's complement, a bool or an enum.
  std::string_view text{};
  std::string_view key{};  // The key, if the value is an entry of a map.
};

// kStringMap is a map from strings to strings.
enum class FieldType : std::uint8_t {
  kBool,
  kInt32,
  kInt64,
  kSint64,
  kUint32,
  kUint64,
  kEnum,
  kString,
  kStringMap,
  kDuration,
  kMessage,
};

struct MessageSchema;

// A field of a request, or of a message within one.
struct FieldSchema {
  std::string_view name;
  std::string_view camel_case_name;
  FieldType type;
  std::string_view type_name{};  // The full name, unless the type is a built-in one.
  bool repeated = false;
  // The name and position of the field's oneof, if any. An `optional` field has one of its own.
  std::string_view oneof{};
  std::uint8_t oneof_index = 0;
  EnumSchema values{};
  const MessageSchema* message = nullptr;
  // A message or a duration has `open`, which returns the field or a new element of it. Any other
  // field has `set`, which sets the field or adds to it.
  google::protobuf::Message* (*open)(google::protobuf::Message& parent) = nullptr;
  void (*set)(google::protobuf::Message& parent, const FieldValue& value) = nullptr;
};

struct MessageSchema {
  std::string_view full_name;
  std::span<const FieldSchema> fields;
};

struct ResponsePrinter {
  std::string_view full_name;
  std::string (*print)(const google::protobuf::Message& response);
};

// These list the types for which mapping.h is instantiated, so that the tests cover all of them.
std::span<const MessageSchema* const> RequestSchemas();
std::span<const ResponsePrinter> ResponsePrinters();

}  // namespace holdfast::api
