#include "service/codec/batch_codec.h"

#include <algorithm>
#include <utility>

#include "common/base/archive.h"
#include "common/base/check.h"
#include "common/compression/compression.h"
#include "service/codec/variant_archive.h"
#include "service/core/fields.h"
#include "service/core/limits.h"

namespace holdfast::codec {
namespace {

// Flags before each command. A batch usually comes from few callers: what equals the command before
// is not repeated.
constexpr std::uint8_t kNewPrincipal = 1;
constexpr std::uint8_t kNewNamespace = 2;
constexpr std::uint8_t kDomainEpoch = 4;  // from feature level 4
// The count of commands in a damaged batch must not take much memory.
constexpr std::uint64_t kReservedMax = 4096;
// Smaller batches, such as ticks and single commands, would not shrink.
constexpr std::size_t kCompressedBytesMin = 256;
// It is well above the largest setting of batch_bytes_max, and bounds what a damaged frame takes.
constexpr std::size_t kCompressedBytesMax = std::size_t{4} << 20U;

Error Corrupt(const char* what) {
  return Error{ErrorCode::kCorrupt, std::string("cannot decode a batch: ") + what, {}, {}};
}

// The entry's checksum is right, so it was written like this.
Error NewerCommand() {
  return Error{ErrorCode::kUnsupported,
               "a batch contains a command from a newer release: upgrade this program",
               {},
               {}};
}

}  // namespace

void EncodeBatch(const core::Batch& batch, std::uint32_t feature_level, ByteWriter& out) {
  ArchiveWriter writer(out);
  writer(kBatchFormat, feature_level, batch.epoch, batch.time, batch.wall);
  out.PutVarint(batch.commands.size());
  const std::string empty;
  const std::string* principal = &empty;
  const std::string* name_space = &empty;
  for (const core::Command& command : batch.commands) {
    std::uint8_t flags = 0;
    if (command.principal != *principal) {
      flags = kNewPrincipal;
    }
    if (command.name_space != *name_space) {
      flags = static_cast<std::uint8_t>(flags | kNewNamespace);
    }
    if (command.domain_epoch != 0) {
      flags = static_cast<std::uint8_t>(flags | kDomainEpoch);
    }
    writer(flags);
    if ((flags & kNewPrincipal) != 0) {
      writer(command.principal);
      principal = &command.principal;
    }
    if ((flags & kNewNamespace) != 0) {
      writer(command.name_space);
      name_space = &command.name_space;
    }
    if ((flags & kDomainEpoch) != 0) {
      writer(command.domain_epoch);
    }
    WriteVariant(writer, command.body, core::Messages::kCommandNumbers);
  }
}

std::string CompressBatch(std::string encoded) {
  if (encoded.size() < kCompressedBytesMin || encoded.size() > kCompressedBytesMax) {
    return encoded;
  }
  ByteReader in(encoded);
  const std::uint64_t format = in.Varint();
  const std::uint64_t feature_level = in.Varint();
  HF_CHECK(format == kBatchFormat && feature_level >= core::kCompactStorageLevel,
           "every node can read a compressed batch");
  ByteWriter out;
  out.PutVarint(kCompressedBatchFormat);
  out.PutVarint(feature_level);
  const std::string frame = Compress(in.rest());
  out.PutRaw(frame.data(), frame.size());
  return out.size() < encoded.size() ? out.Take() : std::move(encoded);
}

std::size_t EncodedSizeBound(const core::Command& command) {
  ArchiveCounter counter;
  counter(std::uint8_t{}, command.principal, command.name_space);
  if (command.domain_epoch != 0) {
    counter(command.domain_epoch);
  }
  WriteVariant(counter, command.body, core::Messages::kCommandNumbers);
  return counter.bytes();
}

Result<DecodedBatch> DecodeBatch(std::string_view bytes) {
  ByteReader head(bytes);
  DecodedBatch decoded;
  core::Batch& batch = decoded.batch;
  std::uint32_t format = 0;
  ArchiveReader{head}(format, decoded.feature_level);
  if (head.ok() && (format < kBatchFormat || format > kCompressedBatchFormat ||
                    decoded.feature_level > core::kFeatureLevelMax)) {
    return Error{ErrorCode::kUnsupported,
                 "a batch has format " + std::to_string(format) + " and feature level " +
                     std::to_string(decoded.feature_level) +
                     ", but this build supports only up to " +
                     std::to_string(kCompressedBatchFormat) + " and " +
                     std::to_string(core::kFeatureLevelMax),
                 {},
                 {}};
  }
  std::optional<std::string> decompressed;
  if (format == kCompressedBatchFormat) {
    decompressed = Decompress(head.rest(), kCompressedBytesMax);
    if (!decompressed.has_value()) {
      return Corrupt("it cannot be decompressed");
    }
  }
  ByteReader in(decompressed.has_value() ? *decompressed : head.rest());
  ArchiveReader reader(in);
  reader(batch.epoch, batch.time, batch.wall);
  const std::uint64_t count = in.Varint();
  batch.commands.reserve(std::min(count, kReservedMax));
  std::string principal;
  std::string name_space;
  for (std::uint64_t i = 0; i < count && in.ok(); ++i) {
    std::uint8_t flags = 0;
    reader(flags);
    if ((flags & kNewPrincipal) != 0) {
      reader(principal);
    }
    if ((flags & kNewNamespace) != 0) {
      reader(name_space);
    }
    core::Command& command = batch.commands.emplace_back();
    command.principal = principal;
    command.name_space = name_space;
    if ((flags & kDomainEpoch) != 0) {
      reader(command.domain_epoch);
    }
    const VariantRead read = ReadVariant(reader, command.body, core::Messages::kCommandNumbers);
    if (read != VariantRead::kOk) {
      return read == VariantRead::kUnknown ? NewerCommand() : Corrupt("a command is damaged");
    }
  }
  if (!in.ok() || !in.AtEnd()) {
    return Corrupt("bytes are missing or left over");
  }
  return decoded;
}

}  // namespace holdfast::codec
