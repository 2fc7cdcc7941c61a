// ByteWriter and ByteReader: the primitive encoding of everything that Holdfast stores
// (docs/internals/formats/encoding.md). Integers are LEB128 varints (signed ones zigzag), strings
// are length-prefixed. A reader never reads past its end and never allocates more than the bytes it
// holds; after the first malformed field it stays failed.
#pragma once

#include <array>
#include <cstdint>
#include <cstring>
#include <functional>
#include <string>
#include <string_view>
#include <utility>

namespace holdfast {

class ByteWriter {
 public:
  void PutVarint(std::uint64_t value) {
    if (value < 0x80) {
      out_.push_back(static_cast<char>(value));
    } else {
      PutLongVarint(value);
    }
  }
  void PutSigned(std::int64_t value) {
    PutVarint((static_cast<std::uint64_t>(value) << 1U) ^ static_cast<std::uint64_t>(value >> 63));
  }
  void PutString(std::string_view text) {
    PutVarint(text.size());
    out_.append(text);
  }
  void PutRaw(const void* data, std::size_t size) {
    out_.append(static_cast<const char*>(data), size);
  }

  std::size_t size() const { return out_.size(); }
  const std::string& bytes() const { return out_; }
  std::string Take() { return std::exchange(out_, {}); }
  void Clear() { out_.clear(); }

 private:
  void PutLongVarint(std::uint64_t value);

  std::string out_;
};

class ByteReader {
 public:
  // `bytes` must outlive the reader.
  explicit ByteReader(std::string_view bytes) : rest_(bytes) {}
  // Reads bytes that need not fit into memory at once. `source` returns the next piece, or an empty
  // one at the end, and must outlive the reader. A result of String() is then valid only until the
  // next call of the reader.
  using Source = std::function<std::string_view()>;
  explicit ByteReader(const Source* source) : source_(source) {}
  ByteReader(const ByteReader&) = delete;
  ByteReader& operator=(const ByteReader&) = delete;

  std::uint64_t Varint() {
    if (rest_.empty() || static_cast<unsigned char>(rest_.front()) >= 0x80) {
      return LongVarint();
    }
    const auto value = static_cast<unsigned char>(rest_.front());
    rest_.remove_prefix(1);
    return value;
  }
  std::int64_t Signed() {
    const std::uint64_t raw = Varint();
    return static_cast<std::int64_t>(raw >> 1U) ^ -static_cast<std::int64_t>(raw & 1U);
  }
  std::string_view String() {
    const std::uint64_t size = Varint();
    if (!Has(size)) {
      Fail();
      return {};
    }
    const std::string_view text = rest_.substr(0, static_cast<std::size_t>(size));
    rest_.remove_prefix(static_cast<std::size_t>(size));
    return text;
  }
  void Raw(void* data, std::size_t size) {
    if (!Has(size)) {
      Fail();
      std::memset(data, 0, size);
      return;
    }
    std::memcpy(data, rest_.data(), size);
    rest_.remove_prefix(size);
  }
  // Marks the input as malformed; further reads give zeros.
  std::uint64_t Fail() {
    failed_ = true;
    rest_ = {};
    source_ = nullptr;
    return 0;
  }

  bool ok() const { return !failed_; }
  bool AtEnd() { return !Has(1); }
  // Returns whether at least this many bytes are left.
  bool Has(std::uint64_t size) { return size <= rest_.size() || Refill(size); }
  // Returns the unread bytes of a reader without a source.
  std::string_view rest() const { return rest_; }

 private:
  std::uint64_t LongVarint();
  bool Refill(std::uint64_t size);

  const Source* source_ = nullptr;  // It is null if `rest_` is all that is left.
  std::string window_;              // With a source, `rest_` is the end of this.
  std::string_view rest_;
  bool failed_ = false;
};

}  // namespace holdfast
