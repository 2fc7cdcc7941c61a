// Variants as a number and the fields of the alternative that has it. The numbers come from
// service/core/messages.h, since they must outlive a change of the list.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <variant>

#include "common/base/archive.h"
#include "service/core/facts.h"
#include "service/core/limits.h"

namespace holdfast::codec {

template <std::size_t kSize>
using Numbers = std::array<std::uint32_t, kSize>;

// The bits of a stored number above the tag have the feature level of the message's added fields.
inline constexpr std::uint32_t kTagBits = 16;

template <typename Message>
concept HasAddedFields = requires(const Message& message) {
  message.AddedFieldsLevel();
};

// Added fields that are newer than `reader_level` are left out, so only a response may lower it.
template <typename Writer, typename... T>
void WriteVariant(Writer& writer, const std::variant<T...>& variant,
                  const Numbers<sizeof...(T)>& numbers,
                  std::uint32_t reader_level = core::kFeatureLevelMax) {
  std::visit(
      [&]<typename Message>(const Message& message) {
        const std::uint32_t added = core::AddedFieldsLevelOf(message, reader_level);
        const std::uint32_t level = added <= reader_level ? added : 0;
        writer(numbers[variant.index()] + (level << kTagBits), message);
        if constexpr (HasAddedFields<Message>) {
          ArchiveAdded(writer, const_cast<Message&>(message), level);  // A writer only reads it.
        }
      },
      variant);
}

enum class VariantRead : std::uint8_t { kOk, kUnknown, kDamaged };

template <std::size_t kIndex = 0, typename... T>
VariantRead ReadAlternative(std::uint32_t number, ArchiveReader& reader,
                            std::variant<T...>& variant, const Numbers<sizeof...(T)>& numbers) {
  if constexpr (kIndex == sizeof...(T)) {
    return VariantRead::kUnknown;
  } else {
    using Message = std::variant_alternative_t<kIndex, std::variant<T...>>;
    const std::uint32_t level = HasAddedFields<Message> ? number >> kTagBits : 0;
    if (number != numbers[kIndex] + (level << kTagBits) || level > core::kFeatureLevelMax) {
      return ReadAlternative<kIndex + 1>(number, reader, variant, numbers);
    }
    Message& message = variant.template emplace<kIndex>();
    reader(message);
    if constexpr (HasAddedFields<Message>) {
      ArchiveAdded(reader, message, level);
      if (reader.ok() && message.AddedFieldsLevel() != level) {
        return VariantRead::kUnknown;  // A newer build has added another field at that level.
      }
    }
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
