// One HTTP message on its way through the guard: parsed by Beast, and framed anew, so that both
// sides agree on where it ends. No I/O.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace holdfast::fence {

struct Head {
  std::string method, target;  // of a request
  int status = 0;
  std::string reason;
  bool is_1_1 = true;
  bool keep_alive = false;
  bool has_body = false;
  std::optional<std::uint64_t> length;
  std::vector<std::pair<std::string, std::string>> fields;

  // Several are joined by a line feed, which makes any fence malformed.
  std::string Field(std::string_view name) const;
  // Those that are for the next hop, with the framing; the empty line is left to the caller.
  void AppendFields(bool chunked, std::string& out) const;
};

class Message {
 public:
  enum class Is { kRequest, kResponse, kResponseToHead };
  static std::unique_ptr<Message> Make(Is is);
  virtual ~Message() = default;

  // Takes what it can from `in`; stops behind the head. False: it is malformed or too large.
  virtual bool Take(std::string& in) = 0;
  // The stream has ended. False: the message has not.
  virtual bool TakeEnd() = 0;
  virtual bool has_head() const = 0;
  virtual bool done() const = 0;

  Head head;
  std::string body;  // what has come of it, and was not moved on yet
};

}  // namespace holdfast::fence
