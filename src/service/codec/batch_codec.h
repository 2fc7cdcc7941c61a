// Batches to bytes and back: the payload of log entries. Format: docs/internals/formats/batch.md.
//
// Pure; any thread. Decoding is bounded by the input: it never reads beyond it, never allocates
// much more than it or than the largest batch, and refuses what does not decode completely.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "common/base/bytes.h"
#include "holdfast/result.h"
#include "service/core/command.h"

namespace holdfast::codec {

// The format version of an uncompressed batch.
inline constexpr std::uint32_t kBatchFormat = 1;
// The format version of a compressed batch, which is the highest that this build reads.
inline constexpr std::uint32_t kCompressedBatchFormat = 2;

// Appends the encoding of the whole batch except its index, which is the log's.
void EncodeBatch(const core::Batch& batch, std::uint32_t feature_level, ByteWriter& out);

// Returns the result of EncodeBatch in the compressed format, or unchanged if that is no shorter.
// Only a log at core::kCompactStorageLevel or above may contain a compressed batch.
std::string CompressBatch(std::string encoded);

// About how many bytes the command takes in a batch; never less than it does.
std::size_t EncodedSizeBound(const core::Command& command);

struct DecodedBatch {
  core::Batch batch;  // `index` is left 0
  std::uint32_t feature_level = 0;
};

// kUnsupported for a newer format or feature level (the log was written by a newer build), kCorrupt
// otherwise.
Result<DecodedBatch> DecodeBatch(std::string_view bytes);

}  // namespace holdfast::codec
