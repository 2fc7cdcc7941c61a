// Writes compact JSON directly into a string. It is used for HTTP responses, orders, audit records
// and command output. Order fingerprints hash its output and audit files store it, so the bytes
// that it produces must not change.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

namespace holdfast::json {

// Selects the control characters that get a two-character escape. All others are written as \u00XX.
enum class ShortEscapes : std::uint8_t {
  kNone,
  kCommon,  // \n, \r and \t
  kAll,     // also \b and \f
};

// Writes one JSON value and inserts the commas. The caller must balance Begin and End, and call
// Name before each member of an object.
//
// In strings, only quotes, backslashes and the characters below U+0020 are escaped. UTF-8 is not
// validated; see ReplaceInvalidUtf8.
class JsonWriter {
 public:
  JsonWriter() = default;
  explicit JsonWriter(ShortEscapes escapes) : escapes_(escapes) {}

  // Allocates room for this much output at once.
  void Reserve(std::size_t bytes) { out_.reserve(bytes); }

  void BeginObject();
  void EndObject();
  void BeginArray();
  void EndArray();
  // Starts a member of the current object. The next call writes its value.
  void Name(std::string_view name);

  void String(std::string_view text);
  void Integer(std::int64_t number);
  void Unsigned(std::uint64_t number);
  void Bool(bool value);
  void Null();
  // Writes text that is already JSON. Callers use it for fractions, whose precision they choose.
  void Raw(std::string_view json_text);

  // These are Name and String for text that needs no escapes, or already has them.
  void EscapedName(std::string_view name);
  void EscapedString(std::string_view text);

  // Returns the output. The writer must not be used afterwards.
  std::string Take() { return std::move(out_); }

 private:
  // Writes a comma, unless the next value is the first in its container or follows a name.
  void Separate();

  std::string out_;
  bool first_ = true;
  ShortEscapes escapes_ = ShortEscapes::kCommon;
};

// Selects how many replacement characters stand for a truncated UTF-8 sequence.
enum class Replacement : std::uint8_t {
  kPerByte,
  kPerSequence,  // one for each "maximal subpart", as the Unicode standard recommends
};

// Returns `text` with U+FFFD in place of the bytes that are not valid UTF-8.
std::string ReplaceInvalidUtf8(std::string_view text, Replacement replacement);

}  // namespace holdfast::json
