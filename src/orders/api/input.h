// Parses and validates what callers send. Every error is kInvalidArgument and names the field at
// fault.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <map>
#include <string>
#include <string_view>

#include "holdfast/result.h"
#include "orders/core/json.h"
#include "orders/core/model.h"

namespace holdfast::orders {

// Parses a JSON body. An empty body counts as an empty object.
Result<Json> ParseBody(std::string_view body);

// Reads the members of a JSON object one by one. The first error is kept in `status`, so the caller
// checks once at the end.
class BodyReader {
 public:
  enum Presence { kOptional, kRequired };
  // Refuses members that are not in `known` or occur twice. `path`, such as "lines[0]", is put
  // before the field names in errors.
  BodyReader(const Json& json, std::string path, std::initializer_list<std::string_view> known,
             Status& status);

  // Each Read method returns an empty, zero or false value if the member is absent or null.
  //
  // This one reads the name of an item or a customer, which is required.
  std::string ReadName(const char* name);
  // Reads free text of up to 256 bytes.
  std::string ReadText(const char* name, Presence presence);
  // Reads a code of three letters, and returns it in upper case.
  std::string ReadCurrency(const char* name, Presence presence);
  std::int64_t ReadInteger(const char* name, Presence presence, std::int64_t min, std::int64_t max);
  bool ReadBool(const char* name);
  const JsonArray* ReadList(const char* name, Presence presence, std::size_t min, std::size_t max);
  Metadata ReadMetadata(const char* name);
  // Returns whether the member is present and not null.
  bool Has(const char* name) const;
  bool IsNull(const char* name) const;

  // Records an error for the member `name`, unless there is an earlier one.
  void Refuse(std::string_view name, const std::string& limit, const std::string& what);

 private:
  template <typename T>
  const T* Find(const char* name, Presence presence, const char* type);
  std::string FormatField(std::string_view name) const;

  const JsonObject* object_;
  const std::string path_;
  Status& status_;
};

// Parses a body that may have the members `known`, and lets `take` read them. Returns the first
// error.
template <typename Take>
Status ReadBody(std::string_view body, std::initializer_list<std::string_view> known,
                const Take& take) {
  const Result<Json> json = ParseBody(body);
  if (!json.ok()) {
    return json.error();
  }
  Status status;
  BodyReader reader(*json, "", known, status);
  take(reader);
  return status;
}

// Parses the body of an operation. `subject` is the item or the order id from the path.
Result<Request> ParseRequest(Kind kind, const std::string& subject, std::string_view body);

// Validates the name of an item or a customer.
Status CheckName(const std::string& field, const std::string& name);
// Returns a code of three letters in upper case, or an empty string if `text` is not one.
std::string ParseCurrency(std::string_view text);
// Parses a time in RFC 3339, or a date, which stands for its midnight in UTC.
Result<WallTime> ParseTime(const std::string& field, std::string_view text);

struct ParsedKey {
  std::string key;
  std::string released;  // The key as tables of format 1 stored it, if that differs.
};
// Parses an idempotency key, which is bare or quoted as an HTTP structured field.
Result<ParsedKey> ParseKey(const std::string& field, std::string_view text);
// Returns a W3C traceparent in lower case. An invalid one must be ignored, so it gives an empty
// string.
std::string ParseTraceparent(std::string_view text);

// Decodes percent-escapes.
Result<std::string> Unescaped(const std::string& field, std::string_view text);
// Parses the query of a request target. `known` lists the allowed parameters, separated by spaces.
Result<std::map<std::string, std::string>> ParseQuery(std::string_view target,
                                                      std::string_view known);

}  // namespace holdfast::orders
