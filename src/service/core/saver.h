// Streams a snapshot in pieces of about a megabyte, so that saving a large state needs little
// memory beside it.
#pragma once

#include <functional>
#include <string_view>
#include <utility>
#include <vector>

#include "common/base/archive.h"
#include "common/base/bytes.h"

namespace holdfast::core {

class Saver {
 public:
  using Sink = std::function<void(std::string_view)>;
  // Passes bytes to a sink, in pieces.
  using Producer = std::function<void(const Sink&)>;
  // The bytes must outlive the producer.
  static Producer ProducerOf(std::string_view bytes) {
    return [bytes](const Sink& sink) { sink(bytes); };
  }

  // With `deferred`, the sections of AddDeferrable are appended there instead of being written.
  explicit Saver(const Sink& sink, std::vector<Producer>* deferred = nullptr)
      : sink_(sink), deferred_(deferred) {}

  template <typename... T>
  void operator()(const T&... fields) {
    ArchiveWriter writer(out_);
    writer(fields...);
    if (out_.size() >= kPieceBytes) {
      Flush();
    }
  }
  // Adds a large section. `write` must own everything that it reads, because it may be called on
  // another thread after the state has changed.
  void AddDeferrable(std::function<void(Saver&)> write) {
    if (deferred_ == nullptr) {
      return write(*this);
    }
    Flush();
    deferred_->emplace_back([write = std::move(write)](const Sink& sink) {
      Saver saver(sink);
      write(saver);
      saver.Flush();
    });
  }
  void Flush() {
    if (out_.size() > 0) {
      sink_(out_.bytes());
      out_.Clear();
    }
  }

 private:
  static constexpr std::size_t kPieceBytes = std::size_t{1} << 20U;
  const Sink& sink_;
  std::vector<Producer>* const deferred_;
  ByteWriter out_;
};

}  // namespace holdfast::core
