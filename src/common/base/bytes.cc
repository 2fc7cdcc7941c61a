// The parts of ByteWriter and ByteReader that are too large to be inlined for every field.
#include "common/base/bytes.h"

namespace holdfast {
namespace {

constexpr std::size_t kVarintBytesMax = 10;

}  // namespace

void ByteWriter::PutLongVarint(std::uint64_t value) {
  std::array<char, kVarintBytesMax> bytes{};
  char* end = bytes.data();
  for (; value >= 0x80; value >>= 7U) {
    *end++ = static_cast<char>(static_cast<unsigned char>(value) | 0x80U);
  }
  *end++ = static_cast<char>(value);
  out_.append(bytes.data(), static_cast<std::size_t>(end - bytes.data()));
}

std::uint64_t ByteReader::LongVarint() {
  const std::size_t size = Has(kVarintBytesMax) ? kVarintBytesMax : rest_.size();
  const char* bytes = rest_.data();
  std::uint64_t value = 0;
  for (std::size_t i = 0; i < size; ++i) {
    const auto byte = static_cast<unsigned char>(bytes[i]);
    value |= static_cast<std::uint64_t>(byte & 0x7fU) << (7 * i);
    if (byte < 0x80) {
      rest_.remove_prefix(i + 1);
      // The last byte has room for only one of the 64 bits.
      return i + 1 == kVarintBytesMax && byte > 1 ? Fail() : value;
    }
  }
  return Fail();
}

bool ByteReader::Refill(std::uint64_t size) {
  if (source_ == nullptr) {
    return false;
  }
  window_.erase(0, window_.size() - rest_.size());
  while (window_.size() < size && source_ != nullptr) {
    const std::string_view piece = (*source_)();
    window_ += piece;
    source_ = piece.empty() ? nullptr : source_;
  }
  rest_ = window_;
  return size <= rest_.size();
}

}  // namespace holdfast
