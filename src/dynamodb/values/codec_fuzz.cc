// Fuzz target: decoding any bytes as an item or parsing them as a number terminates, and whatever
// is accepted survives a round trip.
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

void ReadAsNumber(std::string_view text) {
  const auto parsed = Decimal::Parse(text);
  if (const auto* number = std::get_if<Decimal>(&parsed)) {
    Require(std::get<Decimal>(Decimal::Parse(number->ToString())) == *number);
  }
}

}  // namespace
}  // namespace holdfast::values

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view bytes(reinterpret_cast<const char*>(data), size);
  holdfast::values::ReadAsItem(bytes);
  holdfast::values::ReadAsNumber(bytes);
  return 0;
}
