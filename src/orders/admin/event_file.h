// Reads a file with one event per line, which may be compressed with gzip, as a rotated log is.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "holdfast/result.h"
#include "orders/core/event.h"

struct gzFile_s;

namespace holdfast::orders {

class EventFileReader {
 public:
  // "-" is the standard input.
  static Result<EventFileReader> Open(const std::string& path);

  // Returns the next event, or nothing at the end of the file.
  Result<std::optional<Event>> Next();
  // Returns the file and the line that Next() has read last, for messages.
  std::string position() const;
  // Returns whether the file has ended within an event, or within its compressed data.
  bool is_cut_off() const { return is_cut_off_; }

 private:
  struct Close {
    void operator()(gzFile_s* file) const;
  };

  Status ReadLine();

  std::unique_ptr<gzFile_s, Close> file_;
  std::string path_;
  std::string line_;
  std::int64_t number_ = 0;
  bool at_end_ = false;
  bool is_cut_off_ = false;
};

}  // namespace holdfast::orders
