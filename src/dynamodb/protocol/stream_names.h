// The text forms that the DynamoDB Streams API uses for streams, views, sequence numbers and
// iterators. The Parse functions return nullopt for malformed text.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "dynamodb/items/shard_read.h"
#include "dynamodb/items/stream.h"
#include "dynamodb/protocol/operation.h"

namespace holdfast::dynamodb {

// A stream's ARN is that of its table, followed by /stream/LABEL. Parsing ignores the region and
// the account.
std::string StreamArn(const Context& context, const items::StreamName& name);
std::optional<items::StreamName> ParseStreamArn(std::string_view arn);

// The names are those of StreamViewType, such as "KEYS_ONLY".
std::string_view StreamViewName(items::StreamView view);
std::optional<items::StreamView> ParseStreamView(std::string_view name);

// The text has 21 digits and no leading zero, so it has the same order as text and as a number, and
// it survives a conversion to a big integer and back.
std::string FormatSequenceNumber(items::SequenceNumber sequence);
std::optional<items::SequenceNumber> ParseSequenceNumber(std::string_view text);

// An iterator is the stream's ARN, followed by |1| and the rest in Base64.
std::string FormatIterator(const Context& context, const items::ShardIterator& iterator);
std::optional<items::ShardIterator> ParseIterator(std::string_view text);

}  // namespace holdfast::dynamodb
