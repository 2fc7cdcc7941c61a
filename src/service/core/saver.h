// Streams a snapshot in pieces of about a megabyte, so that saving a large state needs little
// memory beside it.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/base/archive.h"
#include "common/base/bytes.h"
#include "common/base/id.h"

namespace holdfast::core {

class Saver {
 public:
  using Sink = std::function<void(std::string_view)>;
  using Section = std::function<void(Saver&)>;
  // Returns the bytes of an extent. It is valid only during the call that it is passed to.
  using Encoder = std::function<std::string()>;

  // An extent is a span of a snapshot that later snapshots contain unchanged. Extents with the same
  // name have the same bytes, so whoever has stored one need not call its encoder again.
  struct Extents {
    // Without it, the extents go to the sink like all other bytes.
    std::function<void(const Id128& name, const Encoder& encode)> sink = {};
    // The average number of request records in an extent. The format prescribes this value, and
    // only tests and simulations lower it.
    std::uint32_t records = 8192;
  };

  // With `deferred`, the sections of AddDeferrable are appended there instead of being written.
  explicit Saver(const Sink& sink, std::vector<Section>* deferred = nullptr)
      : sink_(sink), deferred_(deferred) {}
  Saver(const Sink& sink, Extents extents) : sink_(sink), extents_(std::move(extents)) {}

  template <typename... T>
  void operator()(const T&... fields) {
    ArchiveWriter writer(out_);
    writer(fields...);
    FlushIfFull();
  }
  void AddEncoded(std::string_view bytes) {
    out_.PutRaw(bytes.data(), bytes.size());
    FlushIfFull();
  }
  // Adds a large section. `write` must own everything that it reads, because it may be called on
  // another thread after the state has changed.
  void AddDeferrable(Section write) {
    if (deferred_ == nullptr) {
      return write(*this);
    }
    Flush();
    deferred_->push_back(std::move(write));
  }
  void AddExtent(const Id128& name, const Encoder& encode) {
    if (!extents_.sink) {
      return AddEncoded(encode());
    }
    Flush();
    extents_.sink(name, encode);
  }
  void Flush() {
    if (out_.size() > 0) {
      sink_(out_.bytes());
      out_.Clear();
    }
  }

  std::uint32_t records_per_extent() const { return extents_.records; }

 private:
  static constexpr std::size_t kPieceBytes = std::size_t{1} << 20U;

  void FlushIfFull() {
    if (out_.size() >= kPieceBytes) {
      Flush();
    }
  }

  const Sink& sink_;
  const Extents extents_ = {};
  std::vector<Section>* const deferred_ = nullptr;
  ByteWriter out_;
};

// A state that is ready to be written as a snapshot.
struct StateImage {
  std::uint32_t feature_level = 0;
  Saver::Section write;  // It flushes the saver at the end.
};

}  // namespace holdfast::core
