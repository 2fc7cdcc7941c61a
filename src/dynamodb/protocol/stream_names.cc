// Formats and parses the identifiers of the DynamoDB Streams API.
#include "dynamodb/protocol/stream_names.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <utility>

#include <absl/strings/escaping.h>
#include <fmt/format.h>

#include "common/base/archive.h"
#include "common/base/crc32c.h"
#include "dynamodb/protocol/member_reader.h"

namespace holdfast::dynamodb {
namespace {

constexpr std::string_view kIteratorSeparator = "|1|";
constexpr std::size_t kSequenceDigits = 21;
// The names are in the order of items::StreamView.
constexpr std::array<std::string_view, 4> kViewNames = {"KEYS_ONLY", "NEW_IMAGE", "OLD_IMAGE",
                                                        "NEW_AND_OLD_IMAGES"};

// Detects an iterator that was damaged, or combined with the ARN of another stream. Either could
// make a reader skip records.
std::uint32_t ChecksumOf(const items::ShardIterator& iterator) {
  ByteWriter out;
  ArchiveWriter archive(out);
  archive(iterator.stream.table, iterator.stream.label, iterator.shard, iterator.position,
          iterator.issued, iterator.generation);
  return Crc32c(out.bytes());
}

}  // namespace

std::string StreamArn(const Context& context, const items::StreamName& name) {
  return fmt::format("{}/stream/{}", TableArn(context, name.table), name.label);
}

std::optional<items::StreamName> ParseStreamArn(std::string_view arn) {
  std::optional<std::string> table = TableNameFromArn(arn);
  if (!table.has_value()) {
    return std::nullopt;
  }
  const std::string marker = fmt::format(":table/{}/stream/", *table);
  const std::size_t found = arn.find(marker);
  if (found == std::string_view::npos || found + marker.size() == arn.size()) {
    return std::nullopt;
  }
  return items::StreamName{*std::move(table), std::string(arn.substr(found + marker.size()))};
}

std::string_view StreamViewName(items::StreamView view) {
  return kViewNames.at(static_cast<std::size_t>(view));
}

std::optional<items::StreamView> ParseStreamView(std::string_view name) {
  const auto* found = std::find(kViewNames.begin(), kViewNames.end(), name);
  return found == kViewNames.end()
             ? std::nullopt
             : std::optional(static_cast<items::StreamView>(found - kViewNames.begin()));
}

std::string FormatSequenceNumber(items::SequenceNumber sequence) {
  return fmt::format("1{:020}", sequence);
}

std::optional<items::SequenceNumber> ParseSequenceNumber(std::string_view text) {
  items::SequenceNumber sequence = 0;
  if (text.size() != kSequenceDigits || !text.starts_with('1')) {
    return std::nullopt;
  }
  const auto [end, error] = std::from_chars(text.data() + 1, text.data() + text.size(), sequence);
  const bool valid = error == std::errc() && end == text.data() + text.size() &&
                     sequence <= items::kSequenceNumberMax;
  return valid ? std::optional(sequence) : std::nullopt;
}

std::string FormatIterator(const Context& context, const items::ShardIterator& iterator) {
  ByteWriter out;
  ArchiveWriter archive(out);
  archive(iterator.shard, iterator.position, iterator.issued, iterator.generation,
          ChecksumOf(iterator));
  return fmt::format("{}{}{}", StreamArn(context, iterator.stream), kIteratorSeparator,
                     absl::Base64Escape(out.bytes()));
}

std::optional<items::ShardIterator> ParseIterator(std::string_view text) {
  const std::size_t separator = text.rfind(kIteratorSeparator);
  std::optional<items::StreamName> stream = ParseStreamArn(text.substr(0, separator));
  std::string bytes;
  if (separator == std::string_view::npos || !stream.has_value() ||
      !absl::Base64Unescape(std::string(text.substr(separator + kIteratorSeparator.size())),
                            &bytes)) {
    return std::nullopt;
  }
  items::ShardIterator iterator{.stream = *std::move(stream)};
  std::uint32_t checksum = 0;
  ByteReader in(bytes);
  ArchiveReader archive(in);
  archive(iterator.shard, iterator.position, iterator.issued, iterator.generation, checksum);
  const bool valid = in.ok() && in.AtEnd() && checksum == ChecksumOf(iterator);
  return valid ? std::optional(std::move(iterator)) : std::nullopt;
}

}  // namespace holdfast::dynamodb
