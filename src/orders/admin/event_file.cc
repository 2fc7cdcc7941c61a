// zlib passes a file that is not compressed through unchanged.
#include "orders/admin/event_file.h"

#include <cerrno>
#include <filesystem>
#include <string_view>
#include <system_error>
#include <vector>

#include <fmt/core.h>
#include <zlib.h>

#include "common/base/errors.h"
#include "common/base/status_macros.h"
#include "common/base/text_file.h"
#include "orders/api/api.h"
#include "orders/core/json.h"

namespace holdfast::orders {
namespace {

// Returns nothing if the line is empty, or if it `is_last` and is only the beginning of an event.
Result<std::optional<Event>> ParseEventLine(std::string_view line, bool is_last) {
  if (line.find('\0') != line.npos) {
    return InvalidArgument("from", "UTF-8, or gzip",
                           "the file seems to be UTF-16, or compressed other than with gzip: save "
                           "it as plain UTF-8");
  }
  const std::vector<std::string> text = LinesOf(line);
  if (text.size() > 1 || (!text.empty() && text[0].starts_with('['))) {
    return InvalidArgument(
        "from", "JSON Lines",
        "the file must have one event per line, each ending with LF, and no enclosing list");
  }
  Result<Event> event = FromJson<Event>(text.empty() ? "" : text.front());
  if (text.empty() ||
      (is_last && !event.ok() && line.starts_with('{') && line.find('\r') == line.npos)) {
    return std::optional<Event>();
  }
  HF_RETURN_IF_ERROR(event);
  return std::optional(std::move(*event));
}

}  // namespace

void EventFileReader::Close::operator()(gzFile_s* file) const {
  gzclose(file);
}

Result<EventFileReader> EventFileReader::Open(const std::string& path) {
  EventFileReader reader;
  reader.path_ = path == "-" ? "/dev/stdin" : path;
  std::error_code ignored;
  const bool is_directory = std::filesystem::is_directory(reader.path_, ignored);
  reader.file_.reset(is_directory ? nullptr : gzopen(reader.path_.c_str(), "rbe"));
  if (reader.file_ == nullptr) {
    const std::string why = std::generic_category().message(is_directory ? EISDIR : errno);
    return InvalidArgument("from", "a file of events, or a store",
                           fmt::format("cannot read {}: {}", reader.path_, why));
  }
  return reader;
}

std::string EventFileReader::position() const {
  return fmt::format("{}:{}", path_, number_);
}

Status EventFileReader::ReadLine() {
  line_.clear();
  ++number_;
  for (int byte = gzgetc(file_.get()); byte != '\n'; byte = gzgetc(file_.get())) {
    if (byte < 0) {
      at_end_ = true;
      int code = Z_OK;
      const char* message = gzerror(file_.get(), &code);
      is_cut_off_ = code == Z_BUF_ERROR;
      return code == Z_OK || is_cut_off_ ? Status()
                                         : InvalidArgument("from", "a readable file", message);
    }
    if (line_.size() == kBodyBytesMax) {
      return InvalidArgument("from", "an event in each line",
                             "this line is too long to be an event");
    }
    line_.push_back(static_cast<char>(byte));
  }
  return {};
}

Result<std::optional<Event>> EventFileReader::Next() {
  while (!at_end_) {
    HF_RETURN_IF_ERROR(ReadLine());
    HF_ASSIGN_OR_RETURN(std::optional<Event> event, ParseEventLine(line_, at_end_));
    if (event.has_value()) {
      return event;
    }
    is_cut_off_ = is_cut_off_ || line_.starts_with('{');
  }
  return std::optional<Event>();
}

}  // namespace holdfast::orders
