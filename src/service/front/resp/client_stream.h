// The transport of one RESP connection. It reads and parses commands, buffers and sends replies,
// stops reading from a client that does not read, and tracks what the client is late with. With a
// TLS session, it passes all bytes through that. What the commands mean is up to its Handler. It is
// used only on the thread of its Poller.
#pragma once

#include <cstddef>
#include <limits>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/tls/session/server_session.h"
#include "service/front/resp/poller.h"
#include "service/front/resp/resp_parser.h"
#include "service/front/resp/resp_timeouts.h"

namespace holdfast::resp {

class ClientStream {
 public:
  using Arguments = std::vector<std::string_view>;

  // A handler accepts no commands while this many reply bytes are unsent.
  static constexpr std::size_t kMaxUnsentBytes = std::size_t{1} << 20U;
  // A handler accepts no commands while this many replies are pending.
  static constexpr std::size_t kMaxPendingReplies = 4096;

  // Executes the commands, and appends their replies to output() in the order of the commands.
  class Handler {
   public:
    // Returns false to pause parsing and reading until a later Flush.
    virtual bool CanAcceptCommands() const = 0;
    // Returns whether the command must wait for earlier ones. It is offered again after Resume.
    virtual bool MustWait(const Arguments& /*arguments*/) const { return false; }
    // Executes a command, which has at least its name. The views are valid only during the call.
    virtual void Execute(const Arguments& arguments) = 0;
    // Must queue an ERR reply with this text. The stream closes after it.
    virtual void OnProtocolError(const std::string& message) = 0;
    // Returns whether any reply is not in output() yet.
    virtual bool HasPendingReplies() const = 0;
    // Must call Flush, either now or at the end of this turn of the event loop.
    virtual void ScheduleFlush() = 0;
    // Runs when the TLS handshake has succeeded, before the first command.
    virtual void OnTlsEstablished(const tls::ServerSession& /*session*/) {}
    // Runs when bytes have arrived, before their commands are executed.
    virtual void OnInput() {}
    // Runs when a write has completed.
    virtual void OnOutputSent() {}
    // Runs once, when the stream closes. `unread` holds the commands that were received but not
    // executed. It is empty after CloseAfterReplies or an eviction.
    virtual void OnDisconnect(std::string_view unread) = 0;

   protected:
    ~Handler() = default;
  };

  struct Options {
    // A longer command is a protocol error. The limits of RespParser apply as well.
    std::size_t max_command_bytes = std::numeric_limits<std::size_t>::max();
    // If true, it reads while output is unsent, and closes as soon as the input ends. If false, a
    // client that closes its sending side still gets all replies.
    bool read_ahead = true;
    // If true, it discards input for a moment before it closes. Closing with unread input resets
    // the connection, which can discard the last reply.
    bool linger = false;
    // If true, a client that times out gets an error reply, unless other replies are due.
    bool report_timeouts = true;
    // If true, no timeout applies from the first command on. An agent needs this, because closing
    // would release the locks of a process that may only be paused.
    bool keep_after_first_command = false;
  };

  // Each field that is set tells since when the stream has been waiting for the client.
  struct Waits {
    std::optional<BootTime> handshake;
    std::optional<BootTime> authentication;
    std::optional<BootTime> command;  // The client has sent only a part of a command.
    std::optional<BootTime> reading;  // Its replies did not fit into the socket.
    std::optional<BootTime> closing;  // The stream lingers until the client closes its side.
  };

  // Takes ownership of a non-blocking descriptor. `released` runs once, after the stream has closed
  // and its last operation has completed. The stream may be destroyed only from then on.
  ClientStream(Handler& handler, const Options& options, Poller& poller, TimeoutMonitor& timeouts,
               int descriptor, rpc::Completion& released);
  ~ClientStream() { timeouts_.Forget(*this); }
  ClientStream(const ClientStream&) = delete;
  ClientStream& operator=(const ClientStream&) = delete;

  // Starts reading. The handler must be fully constructed. With `tls`, the client must use TLS.
  void Start(std::unique_ptr<tls::ServerSession> tls = nullptr);
  // Sends output(), and continues with any commands that were held back.
  void Flush();
  // Makes the next Flush offer the command again for which MustWait returned true.
  void Resume();
  // Executes no more commands. A later Flush closes the stream when all replies have been sent.
  void CloseAfterReplies() { closing_ = true; }
  // Closes the stream now, and discards unsent replies.
  void Close();

  std::string& output() { return output_; }
  std::size_t unsent_bytes() const {
    return output_.size() + sending_.size() + (tls_ != nullptr ? tls_->outgoing().size() : 0);
  }
  bool is_writing() const { return writing_; }
  bool is_closed() const { return closed_; }
  std::string PeerAddress() const { return socket_.PeerAddress(); }

  // Starts or stops the authentication timeout. A stream is evictable until that stops, or until
  // its first command if it never starts.
  void SetAwaitsAuthentication(bool is_waiting);
  // These two are for the TimeoutMonitor. waits() is empty if the stream must not time out.
  Waits waits() const { return closed_ || timeouts_disabled_ ? Waits() : waits_; }
  void CloseForTimeout(const char* code, const char* message);

 private:
  bool CanAcceptCommands() const { return !closing_ && handler_.CanAcceptCommands(); }
  bool MustSendOutputFirst() const { return !options_.read_ahead && unsent_bytes() > 0; }
  bool is_evicted() const { return eviction_ != nullptr && eviction_->is_evicted(); }
  void Read();
  // These add the bytes of the last read to the input. They return false if they reject the client.
  bool ReceivePlain();
  bool ReceiveTls();
  // Closes the stream after its output, in such a way that the client can still read that.
  void RejectClient();
  void HandleEndOfInput();
  void ExecuteCommands();
  void RejectInput(const std::string& reason);
  // Returns false if the socket is broken or a part of the output has to wait for it.
  bool WriteOutput();
  // Moves output() into the TLS session, and returns the bytes for the socket.
  std::string& EncryptOutput();
  void SendCloseNotify();
  void Linger();
  void SetWaiting(std::optional<BootTime>& since, bool is_waiting);
  // Tells the limiter how much memory an evictable stream has.
  void ReportMemory();
  void OnRead(bool ok);
  void OnWritten(bool ok);
  void OnSocketClosed(bool ok);
  // The caller must not touch the stream afterwards.
  void ReleaseIfDone();

  Handler& handler_;
  const Options options_;
  Poller& poller_;
  TimeoutMonitor& timeouts_;
  rpc::Completion& released_;
  std::unique_ptr<tls::ServerSession> tls_;  // It is null on a plain connection.
  RespParser parser_;
  // The bytes from `input_begin_` to `input_end_` are unparsed, and those after them are free.
  std::string input_;
  std::size_t input_begin_ = 0;
  std::size_t input_end_ = 0;
  std::string output_;
  std::string sending_;  // The write in flight refers to these bytes.
  Waits waits_;
  std::unique_ptr<net::EvictionQueue::Entry>
      eviction_;               // It is null unless the stream is evictable.
  std::size_t tls_bytes_ = 0;  // This estimates the memory of `tls_`.
  bool timeouts_disabled_ = false;
  bool received_any_ = false;
  bool rejected_ = false;  // RejectClient has run.
  bool reading_ = false;
  bool is_read_deferred_ = false;    // The poller has the completion of the last read.
  bool has_answered_hello_ = false;  // The first, slow step of the TLS handshake is done.
  bool writing_ = false;
  bool stalled_ = false;  // The next command must wait for an earlier one.
  bool resumes_ = false;  // Buffered commands may be ready to execute.
  bool closing_ = false;
  bool closed_ = false;
  bool socket_closed_ = false;  // OnSocketClosed has run.
  rpc::Event<ClientStream> read_event_{*this, &ClientStream::OnRead};
  rpc::Event<ClientStream> written_event_{*this, &ClientStream::OnWritten};
  rpc::Event<ClientStream> closed_event_{*this, &ClientStream::OnSocketClosed};
  RespSocket socket_;
};

}  // namespace holdfast::resp
