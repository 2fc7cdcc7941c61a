// What callers send, made into requests. Every error is kInvalidArgument and names its field.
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

// An empty body is an empty object.
Result<Json> ParseBody(std::string_view body);

// Takes the members of an object one by one. The first fault is kept in `status`.
class Members {
 public:
  enum Need { kOptional, kRequired };
  // `path`: in front of the names of fields, such as "lines[0]".
  Members(const Json& json, std::string path, std::initializer_list<std::string_view> known,
          Status& status);

  // Empty, zero or false if it is absent.
  std::string Name(const char* name);
  std::string Prose(const char* name, Need need);
  std::string Currency(const char* name, Need need);
  std::int64_t Whole(const char* name, Need need, std::int64_t least, std::int64_t most);
  bool Flag(const char* name);
  const JsonArray* List(const char* name, std::size_t most);

  void Refuse(std::string_view name, const std::string& limit, const std::string& what);

 private:
  template <typename T>
  const T* Find(const char* name, Need need, const char* type);
  std::string FieldOf(std::string_view name) const;

  const JsonObject* object_;
  const std::string path_;
  Status& status_;
};

// `subject`: the item or the order of the path.
Result<Request> ParseRequest(Kind kind, const std::string& subject, std::string_view body);

// Of an item or a customer.
Status CheckName(const std::string& field, const std::string& name);
// Bare, or quoted as a structured field.
Result<std::string> ParseKey(const std::string& field, std::string_view text);
// Empty unless it is one: a wrong one is to be passed over.
std::string ParseTraceparent(std::string_view text);

Result<std::string> Unescaped(const std::string& field, std::string_view text);
// `known`: the names, with blanks between them.
Result<std::map<std::string, std::string>> ParseQuery(std::string_view target,
                                                      std::string_view known);

}  // namespace holdfast::orders
