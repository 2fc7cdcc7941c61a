// Fuzz target: whatever bytes are read as an item, a key or a number, reading ends, and what is
// read has exactly these bytes.
#include <cstdint>
#include <cstdlib>
#include <string>
#include <string_view>

#include "dynamodb/values/codec.h"

namespace holdfast::values {
namespace {

void Require(bool condition) {
  if (!condition) {
    std::abort();
  }
}

void ReadAsItem(std::string_view bytes) {
  if (const auto item = Decode(bytes)) {
    Require(Encode(*item) == bytes);
  }
}

void ReadAsKey(std::string_view bytes, Type type) {
  std::string_view rest = bytes;
  if (const auto value = TakeOrdered(rest, type)) {
    std::string again;
    AppendOrdered(*value, again);
    Require(again == bytes.substr(0, bytes.size() - rest.size()));
  }
}

void ReadAsNumber(std::string_view text) {
  const auto parsed = Decimal::Parse(text);
  if (const auto* number = std::get_if<Decimal>(&parsed)) {
    Require(std::get<Decimal>(Decimal::Parse(number->Text())) == *number);
  }
}

}  // namespace
}  // namespace holdfast::values

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using holdfast::values::Type;
  const std::string_view bytes(reinterpret_cast<const char*>(data), size);
  holdfast::values::ReadAsItem(bytes);
  holdfast::values::ReadAsKey(bytes, Type::kNumber);
  holdfast::values::ReadAsKey(bytes, Type::kString);
  holdfast::values::ReadAsNumber(bytes);
  return 0;
}
