// When a stream reads its next frame: at once, or only after it has written its answers.
//
// A client that sends single operations and waits for each answer is read after the answer: gRPC
// then sends the window update, which a new read causes, in one packet with it. A client that does
// not wait would get one operation into each commit that way. So a client is taken to wait only
// after several frames came with nothing open, and from time to time it is read at once again,
// which shows one that has begun to send ahead.
#pragma once

#include <algorithm>
#include <cstddef>

namespace holdfast::grpc_front {

class ReadPace {
 public:
  // A frame has been read while `open` operations of its stream had no answer yet.
  void OnFrame(int operations, std::size_t open) {
    if (operations != 1 || open > 0) {
      alone_ = 0;
      patience_ = kPatienceMin;
      after_answer_ = 0;
    } else if (after_answer_ > 0) {
      --after_answer_;
    } else if (++alone_ == kAlone) {
      alone_ = 0;
      after_answer_ = patience_;
      patience_ = std::min(2 * patience_, kPatienceMax);
    }
  }
  bool AfterAnswer() const { return after_answer_ > 0; }

 private:
  static constexpr int kAlone = 8;
  static constexpr int kPatienceMin = 8;
  static constexpr int kPatienceMax = 128;

  int alone_ = 0;         // frames in a row that came with nothing open
  int after_answer_ = 0;  // so many frames more are read after the answer
  int patience_ = kPatienceMin;
};

}  // namespace holdfast::grpc_front
