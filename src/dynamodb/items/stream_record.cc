// Encodes and decodes stream records.
#include "dynamodb/items/stream_record.h"

#include <utility>

#include "common/base/bytes.h"
#include "common/base/check.h"
#include "common/base/planted.h"
#include "dynamodb/items/keys.h"
#include "dynamodb/items/layout.h"
#include "dynamodb/values/codec.h"

namespace holdfast::items {
namespace {

bool IsUnchanged(const ItemChange& change) {
  return change.before == nullptr || change.after == nullptr
             ? change.before == change.after
             : *change.before == *change.after && !Planted(Bug::kUnchangedItemIsRecorded);
}

StreamEvent EventOf(const ItemChange& change) {
  if (change.after == nullptr) {
    return change.expired ? StreamEvent::kExpire : StreamEvent::kRemove;
  }
  return change.before == nullptr ? StreamEvent::kInsert : StreamEvent::kModify;
}

// An absent image is stored as an empty string, which is not the encoding of any item.
void PutImage(const values::Map* image, bool is_in_view, ByteWriter& out) {
  out.PutString(image != nullptr && is_in_view ? values::Encode(*image) : std::string());
}

// Decodes an image, and adds its size to `bytes`.
std::optional<values::Map> ReadImage(ByteReader& in, std::size_t& bytes) {
  const std::string_view encoded = in.String();
  if (encoded.empty()) {
    return std::nullopt;
  }
  std::optional<values::Map> image = values::Decode(encoded);
  if (image.has_value()) {
    bytes += values::SizeOf(*image);
  } else {
    in.Fail();
  }
  return image;
}

}  // namespace

void AddStreamRecord(const Table& table, std::string_view storage_key, const ItemChange& change,
                     WriteSet& write_set) {
  HF_CHECK(table.has_enabled_stream(), "only an enabled stream gets records");
  HF_CHECK(!change.expired || change.after == nullptr, "an expired item is removed");
  if (IsUnchanged(change)) {
    return;
  }
  const StreamView view = table.stream->view;
  const bool both = view == StreamView::kNewAndOldImages;
  const values::Map& item = change.after != nullptr ? *change.after : *change.before;
  ByteWriter out;
  out.PutVarint(static_cast<std::uint64_t>(EventOf(change)));
  out.PutString(values::Encode(KeyAttributes(table, nullptr, item)));
  PutImage(change.before, both || view == StreamView::kOldImage, out);
  PutImage(change.after, both || view == StreamView::kNewImage, out);
  write_set.records.push_back({&table, PartitionHashOf(storage_key), out.Take()});
}

std::string FinishRecord(PendingRecord&& record, WallTime now) {
  ByteWriter time;
  time.PutSigned(std::chrono::floor<std::chrono::seconds>(now.time_since_epoch()).count());
  return std::move(record.bytes) + time.bytes();
}

std::optional<StreamRecord> DecodeRecord(SequenceNumber sequence, std::string_view bytes) {
  StreamRecord record{.sequence = sequence};
  ByteReader in(bytes);
  const std::uint64_t event = in.Varint();
  std::optional<values::Map> key = ReadImage(in, record.bytes);
  record.old_image = ReadImage(in, record.bytes);
  record.new_image = ReadImage(in, record.bytes);
  record.seconds = in.Signed();
  if (!in.ok() || !in.AtEnd() || !key.has_value() ||
      event > static_cast<std::uint64_t>(StreamEvent::kExpire)) {
    return std::nullopt;
  }
  record.event = static_cast<StreamEvent>(event);
  record.key = std::move(*key);
  return record;
}

}  // namespace holdfast::items
