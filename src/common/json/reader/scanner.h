// Reads JSON from front to back without building a tree, so that the memory it needs does not grow
// with the number of values. It accepts the same texts as ParseJson, but is slower.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "common/json/reader/reader.h"
#include "holdfast/result.h"

namespace holdfast::json {

// The order matches the alternatives of Json::data.
enum class JsonKind : std::uint8_t { kNull, kBool, kNumber, kString, kArray, kObject };

// Fails like ParseJson, but keeps nothing of the text.
Status CheckJson(std::string_view text);

// A position in a text, in front of a value. A copy of a scanner reads the same value again. After
// a syntax error, every value is null and every loop ends.
class JsonScanner {
 public:
  // `text` must outlive the scanner. Only CheckJson verifies that it is UTF-8.
  explicit JsonScanner(std::string_view text);

  // Returns the kind of the next value without moving past it.
  JsonKind kind() const;

  // Moves past the next value and returns it. An array or object is returned without its members.
  Json ReadShallow();
  // Moves past the next value and returns its text.
  std::string_view Skip();

  // These move past the next value, which must be an object or an array. They call `visit(name)` or
  // `visit()` with the scanner in front of each member, until it returns false. Members that
  // `visit` does not read are skipped. The result is false if `visit` has returned false.
  template <typename Visit>
  bool ForEachMember(Visit visit) {
    std::string name;
    return ForEach('}', &name, [&] { return visit(name); });
  }
  template <typename Visit>
  bool ForEachElement(Visit visit) {
    return ForEach(']', nullptr, visit);
  }

  // Returns whether the whole text has been read without an error.
  bool finished() const { return !failed_ && rest_.empty(); }

 private:
  template <typename Visit>
  bool ForEach(char close, std::string* name, Visit visit) {
    bool wanted = true;
    for (bool more = Enter(close); more; more = MoveToNext(close)) {
      if (name != nullptr) {
        ReadName(*name);
      }
      const std::size_t before = rest_.size();
      wanted = wanted && visit();
      if (rest_.size() == before) {
        Skip();
      }
    }
    return wanted;
  }

  // These return whether a member follows, and otherwise move past `close`.
  bool Enter(char close);
  bool MoveToNext(char close);
  void ReadName(std::string& name);
  // These store the value in `out`, unless it is null.
  void ReadString(std::string* out);
  void ReadWord(Json* out);
  // Moves past `bytes` bytes and the whitespace after them.
  void Advance(std::size_t bytes);
  bool Consume(char expected);
  void Fail();

  std::string_view rest_;
  int depth_ = 0;
  bool failed_ = false;
};

}  // namespace holdfast::json
