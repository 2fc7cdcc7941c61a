// Replies of the Redis protocol, version 2 or 3, appended to a string.
#pragma once

#include <charconv>
#include <cstdint>
#include <string>
#include <string_view>

namespace holdfast::resp {

class RespWriter {
 public:
  // `version`: 2 or 3. Maps become flat arrays and pushes are not possible in version 2.
  RespWriter(std::string& out, int version) : out_(out), version_(version) {}

  int version() const { return version_; }

  void Simple(std::string_view text) { Line('+', text); }
  // `code`: one word in capitals. Line breaks in the message become spaces.
  void Error(std::string_view code, std::string_view message) {
    out_ += '-';
    out_ += code;
    out_ += ' ';
    for (const char c : message) {
      out_ += c == '\r' || c == '\n' ? ' ' : c;
    }
    EndLine();
  }
  void Integer(std::int64_t value) { Number(':', value); }
  void Bulk(std::string_view bytes) { Bulk({}, bytes, {}); }
  void Bulk(std::string_view a, std::string_view b, std::string_view c) {
    const std::size_t size = a.size() + b.size() + c.size();
    if (size > kShortBytesMax) {
      Number('$', static_cast<std::int64_t>(size));
      out_.append(a).append(b).append(c);
      return EndLine();
    }
    // Most of a reply is short keys and values. It is much quicker to append each in one piece.
    char line[kShortBytesMax + sizeof "$99\r\n\r\n"];
    char* end = line;
    *end++ = '$';
    if (size >= 10) {
      *end++ = static_cast<char>('0' + size / 10);
    }
    *end++ = static_cast<char>('0' + size % 10);
    end = Put("\r\n", Put(c, Put(b, Put(a, Put("\r\n", end)))));
    out_.append(line, static_cast<std::size_t>(end - line));
  }
  void Null() { out_ += version_ == 3 ? "_\r\n" : "$-1\r\n"; }
  void Array(std::size_t size) { Number('*', static_cast<std::int64_t>(size)); }
  // `size` pairs of key and value follow.
  void Map(std::size_t size) {
    if (version_ == 3) {
      Number('%', static_cast<std::int64_t>(size));
    } else {
      Array(2 * size);
    }
  }
  // What another writer of the same version wrote.
  void Raw(std::string_view bytes) { out_ += bytes; }
  // Out of band, version 3 only: `size` elements follow.
  void Push(std::size_t size) { Number('>', static_cast<std::int64_t>(size)); }

 private:
  static constexpr std::size_t kShortBytesMax = 99;

  static char* Put(std::string_view text, char* to) { return to + text.copy(to, text.size()); }
  void EndLine() {
    out_ += '\r';
    out_ += '\n';
  }
  void Line(char kind, std::string_view text) {
    out_ += kind;
    out_ += text;
    EndLine();
  }
  void Number(char kind, std::int64_t value) {
    // Every field of a reply begins with such a line, so it is appended in one piece.
    char line[24] = {kind};
    char* end = std::to_chars(line + 1, line + sizeof line - 2, value).ptr;
    *end++ = '\r';
    *end++ = '\n';
    out_.append(line, static_cast<std::size_t>(end - line));
  }

  std::string& out_;
  int version_;
};

// A map whose size is known at its end only.
class RespMap {
 public:
  explicit RespMap(const RespWriter& parent) : writer_(body_, parent.version()) {
    body_.reserve(kUsualBytes);
  }

  RespMap& Add(std::string_view key, std::string_view value) {
    Key(key).Bulk(value);
    return *this;
  }
  RespMap& Add(std::string_view key, std::int64_t value) {
    Key(key).Integer(value);
    return *this;
  }
  // The value follows, through the writer that this returns. The key may come in pieces.
  RespWriter& Key(std::string_view key) { return Key({}, key, {}); }
  RespWriter& Key(std::string_view prefix, std::string_view key, std::string_view suffix) {
    ++size_;
    writer_.Bulk(prefix, key, suffix);
    return writer_;
  }
  void WriteTo(RespWriter& out) const {
    out.Map(size_);
    out.Raw(body_);
  }

 private:
  static constexpr std::size_t kUsualBytes = 320;  // A grant fits.

  std::string body_;
  RespWriter writer_;
  std::size_t size_ = 0;
};

}  // namespace holdfast::resp
