// Variants as a number and the fields of the alternative that has it. The numbers come from
// service/core/messages.h, since they must outlive a change of the list.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <variant>

#include "common/base/archive.h"

namespace holdfast::codec {

template <std::size_t kSize>
using Numbers = std::array<std::uint32_t, kSize>;

template <typename Writer, typename... T>
void WriteVariant(Writer& writer, const std::variant<T...>& variant,
                  const Numbers<sizeof...(T)>& numbers) {
  writer(numbers[variant.index()]);
  std::visit([&](const auto& alternative) { writer(alternative); }, variant);
}

enum class VariantRead : std::uint8_t { kOk, kUnknown, kDamaged };

template <std::size_t kIndex = 0, typename... T>
VariantRead ReadAlternative(std::uint32_t number, ArchiveReader& reader,
                            std::variant<T...>& variant, const Numbers<sizeof...(T)>& numbers) {
  if constexpr (kIndex == sizeof...(T)) {
    return VariantRead::kUnknown;
  } else {
    if (number != numbers[kIndex]) {
      return ReadAlternative<kIndex + 1>(number, reader, variant, numbers);
    }
    reader(variant.template emplace<kIndex>());
    return reader.ok() ? VariantRead::kOk : VariantRead::kDamaged;
  }
}

// kUnknown: a newer build wrote it.
template <typename... T>
VariantRead ReadVariant(ArchiveReader& reader, std::variant<T...>& variant,
                        const Numbers<sizeof...(T)>& numbers) {
  std::uint32_t number = 0;
  reader(number);
  return reader.ok() ? ReadAlternative(number, reader, variant, numbers) : VariantRead::kDamaged;
}

}  // namespace holdfast::codec
