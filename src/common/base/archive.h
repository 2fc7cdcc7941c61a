// One description per stored struct serves both directions: `template <class A> void Archive(A& a,
// T& x) { a(x.f, x.g); }` written beside T, with A = ArchiveWriter or ArchiveReader. Vectors are
// counted; a reader refuses a count that could not fit in the bytes that are left.
#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <type_traits>
#include <vector>

#include "common/base/bytes.h"

namespace holdfast {

class ArchiveWriter {
 public:
  static constexpr bool kReading = false;
  explicit ArchiveWriter(ByteWriter& out) : out_(out) {}

  template <typename... T>
  void operator()(const T&... fields) {
    (Put(fields), ...);
  }
  template <typename... T>
  void Later(const T&... fields) {
    (Put(fields), ...);
  }

 private:
  template <typename T>
  void Put(const T& field) {
    if constexpr (std::is_enum_v<T>) {
      out_.PutVarint(static_cast<std::uint64_t>(field));
    } else if constexpr (std::is_integral_v<T> && std::is_signed_v<T>) {
      out_.PutSigned(field);
    } else if constexpr (std::is_integral_v<T>) {
      out_.PutVarint(static_cast<std::uint64_t>(field));
    } else {
      PutOther(field);
    }
  }
  void PutOther(const std::string& text) { out_.PutString(text); }
  template <std::size_t N>
  void PutOther(const std::array<std::uint8_t, N>& bytes) {
    out_.PutRaw(bytes.data(), N);
  }
  template <typename R, typename P>
  void PutOther(const std::chrono::duration<R, P>& duration) {
    out_.PutSigned(duration.count());
  }
  template <typename C, typename D>
  void PutOther(const std::chrono::time_point<C, D>& time) {
    out_.PutSigned(time.time_since_epoch().count());
  }
  template <typename T>
  void PutOther(const std::vector<T>& items) {
    out_.PutVarint(items.size());
    for (const T& item : items) {
      Put(item);
    }
  }
  template <typename T>
  void PutOther(const std::optional<T>& item) {
    out_.PutVarint(item.has_value() ? 1 : 0);
    if (item.has_value()) {
      Put(*item);
    }
  }
  template <typename T>
  void PutOther(const T& object) {
    // One Archive function serves both directions; with a writer it only reads.
    Archive(*this, const_cast<T&>(object));
  }

  ByteWriter& out_;
};

// Adds up what a writer would need at most, without writing.
class ArchiveCounter {
 public:
  static constexpr bool kReading = false;

  template <typename... T>
  void operator()(const T&... fields) {
    (Count(fields), ...);
  }
  template <typename... T>
  void Later(const T&... fields) {
    (Count(fields), ...);
  }
  std::size_t bytes() const { return bytes_; }

 private:
  static constexpr std::size_t kVarint = 10;

  template <typename T>
  void Count(const T& field) {
    if constexpr (std::is_enum_v<T> || std::is_integral_v<T>) {
      bytes_ += kVarint;
    } else {
      CountOther(field);
    }
  }
  void CountOther(const std::string& text) { bytes_ += kVarint + text.size(); }
  template <std::size_t N>
  void CountOther(const std::array<std::uint8_t, N>& /*bytes*/) {
    bytes_ += N;
  }
  template <typename R, typename P>
  void CountOther(const std::chrono::duration<R, P>& /*duration*/) {
    bytes_ += kVarint;
  }
  template <typename C, typename D>
  void CountOther(const std::chrono::time_point<C, D>& /*time*/) {
    bytes_ += kVarint;
  }
  template <typename T>
  void CountOther(const std::vector<T>& items) {
    bytes_ += kVarint;
    for (const T& item : items) {
      Count(item);
    }
  }
  template <typename T>
  void CountOther(const std::optional<T>& item) {
    bytes_ += 1;
    if (item.has_value()) {
      Count(*item);
    }
  }
  template <typename T>
  void CountOther(const T& object) {
    Archive(*this, const_cast<T&>(object));  // only reads, as with a writer
  }

  std::size_t bytes_ = 0;
};

class ArchiveReader {
 public:
  static constexpr bool kReading = true;
  explicit ArchiveReader(ByteReader& in) : in_(in) {}

  template <typename... T>
  void operator()(T&... fields) {
    (Get(fields), ...);
  }
  // Fields at the end of a whole record that older builds do not write: they keep their values
  // then.
  template <typename... T>
  void Later(T&... fields) {
    if (!in_.AtEnd()) {
      (Get(fields), ...);
    }
  }
  bool ok() const { return in_.ok(); }
  void Fail() { in_.Fail(); }
  // Reads a string without copying it. The result is valid until the next read.
  std::string_view StringView() { return in_.String(); }

 private:
  template <typename T>
  void Get(T& field) {
    if constexpr (std::is_same_v<T, bool>) {
      const std::uint64_t raw = in_.Varint();
      if (raw > 1) {
        in_.Fail();
      }
      field = raw == 1;
    } else if constexpr (std::is_enum_v<T>) {
      // Each enum is checked by the struct that holds it, through `EnumInRange`.
      const std::uint64_t raw = in_.Varint();
      field = static_cast<T>(raw);
      if (static_cast<std::uint64_t>(field) != raw || !EnumInRange(field)) {
        in_.Fail();
        field = T{};
      }
    } else if constexpr (std::is_integral_v<T> && std::is_signed_v<T>) {
      const std::int64_t raw = in_.Signed();
      field = static_cast<T>(raw);
      if (field != raw) {
        in_.Fail();
        field = T{};
      }
    } else if constexpr (std::is_integral_v<T>) {
      const std::uint64_t raw = in_.Varint();
      field = static_cast<T>(raw);
      if (field != raw) {
        in_.Fail();
        field = T{};
      }
    } else {
      GetOther(field);
    }
  }
  void GetOther(std::string& text) { text.assign(in_.String()); }
  template <std::size_t N>
  void GetOther(std::array<std::uint8_t, N>& bytes) {
    in_.Raw(bytes.data(), N);
  }
  template <typename R, typename P>
  void GetOther(std::chrono::duration<R, P>& duration) {
    duration = std::chrono::duration<R, P>(static_cast<R>(in_.Signed()));
  }
  template <typename C, typename D>
  void GetOther(std::chrono::time_point<C, D>& time) {
    time = std::chrono::time_point<C, D>(D(in_.Signed()));
  }
  template <typename T>
  void GetOther(std::vector<T>& items) {
    const std::uint64_t count = in_.Varint();
    if (!in_.Has(count)) {  // every item takes at least one byte
      in_.Fail();
      return;
    }
    items.clear();
    items.reserve(static_cast<std::size_t>(
        std::min<std::uint64_t>(count, 4096)));  // a lying count costs little
    for (std::uint64_t i = 0; i < count && in_.ok(); ++i) {
      Get(items.emplace_back());
    }
  }
  template <typename T>
  void GetOther(std::optional<T>& item) {
    item.reset();
    if (in_.Varint() == 1) {
      Get(item.emplace());
    }
  }
  template <typename T>
  void GetOther(T& object) {
    Archive(*this, object);
  }

  ByteReader& in_;
};

}  // namespace holdfast
