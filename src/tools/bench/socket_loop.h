// An epoll loop for links that speak their protocol by hand. Unlike LoadLoop, it wakes at exact
// times and outlives a broken connection. One thread uses it.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "common/base/file_descriptor.h"
#include "holdfast/result.h"
#include "tools/load/load_loop.h"

namespace holdfast::bench {

class SocketLoop;

// A TCP connection that can be opened again after it broke. Its subclass speaks the protocol.
class LoopSocket {
 public:
  // The loop must outlive the socket.
  LoopSocket(SocketLoop& loop, std::string endpoint);
  virtual ~LoopSocket();
  LoopSocket(const LoopSocket&) = delete;
  LoopSocket& operator=(const LoopSocket&) = delete;

  // It blocks, which takes no time on loopback. Fails with kUnavailable.
  Status Dial();
  void Disconnect();
  bool connected() const { return connection_ != nullptr; }
  const std::string& endpoint() const { return endpoint_; }

  // These two need a connection. Write sends what was appended to out(), now or once there is room.
  std::string& out();
  void Write();

 protected:
  // Removes every complete message from the front of `in`. An error breaks the connection.
  virtual Status OnInput(std::string_view& in, LoadTime now) = 0;
  // The socket is already disconnected when this is called.
  virtual void OnBroken(const Error& error) = 0;

 private:
  friend class SocketLoop;
  class Connection;

  void Serve(bool readable);

  SocketLoop& loop_;
  const std::string endpoint_;
  std::unique_ptr<Connection> connection_;
  bool awaits_room_ = false;  // The loop also reports when the socket is writable.
};

class SocketLoop {
 public:
  SocketLoop();

  // Waits for an event until `deadline` at the latest, and handles all events that are ready.
  void Poll(LoadTime deadline);
  // Makes a later Poll call `task`. What the task uses must outlive every call of Poll.
  void RunAt(LoadTime time, std::function<void()> task);

 private:
  friend class LoopSocket;

  void SetTimer(LoadTime time);

  const FileDescriptor epoll_;
  const FileDescriptor timer_;
  LoadTime timer_at_ = LoadTime::max();  // It is the maximum while the timer is not set.
  std::multimap<LoadTime, std::function<void()>> tasks_;
};

}  // namespace holdfast::bench
