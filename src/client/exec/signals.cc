#include "client/exec/signals.h"

#include <array>
#include <cerrno>
#include <chrono>
#include <cstdint>
#include <utility>

#include <poll.h>
#include <sys/eventfd.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include "client/exec/wrapper.h"
#include "common/base/check.h"

namespace holdfast::cli {
namespace {

constexpr std::chrono::milliseconds kSameWish{500};

// As under nohup.
bool IsIgnored(int signal) {
  struct sigaction action {};
  return sigaction(signal, nullptr, &action) == 0 && action.sa_handler == SIG_IGN;
}

}  // namespace

SignalWatch::SignalWatch(std::function<void()> on_hang_up) : on_hang_up_(std::move(on_hang_up)) {
  sigemptyset(&signals_);
  sigaddset(&signals_, SIGINT);
  sigaddset(&signals_, SIGTERM);
  for (const int signal : {SIGHUP, SIGQUIT}) {
    if (!IsIgnored(signal) || (signal == SIGHUP && on_hang_up_)) {
      sigaddset(&signals_, signal);
    }
  }
  HF_CHECK(pthread_sigmask(SIG_BLOCK, &signals_, &before_) == 0, "blocking signals");
  wake_ = eventfd(0, EFD_CLOEXEC);
  HF_CHECK(wake_ >= 0, "an eventfd");
  thread_ = std::thread([this] { Loop(); });
}

SignalWatch::~SignalWatch() {
  const std::uint64_t one = 1;
  HF_CHECK(write(wake_, &one, sizeof one) == sizeof one, "waking the signal thread");
  thread_.join();
  close(wake_);
  pthread_sigmask(SIG_SETMASK, &before_, nullptr);
}

bool SignalWatch::came() const {
  const std::lock_guard lock(mutex_);
  return came_ != 0;
}

void SignalWatch::PassOn() const {
  const std::lock_guard lock(mutex_);
  if (pass_on_ != 0) {
    exec::DieOf(pass_on_);
  }
}

void SignalWatch::Loop() {
  const int file = signalfd(-1, &signals_, SFD_CLOEXEC);
  HF_CHECK(file >= 0, "a signalfd");
  bool came = false;
  std::chrono::steady_clock::time_point came_at;
  std::thread acting;
  std::array<pollfd, 2> waits = {pollfd{file, POLLIN, 0}, pollfd{wake_, POLLIN, 0}};
  while (poll(waits.data(), waits.size(), -1) >= 0 || errno == EINTR) {
    if (waits[1].revents != 0) {
      break;
    }
    signalfd_siginfo info{};
    if (waits[0].revents == 0 || read(file, &info, sizeof info) != sizeof info) {
      continue;
    }
    if (info.ssi_signo == SIGHUP && on_hang_up_) {
      on_hang_up_();
      continue;
    }
    const auto now = std::chrono::steady_clock::now();
    if (came) {
      if (now - came_at >= kSameWish) {
        exec::DieOf(static_cast<int>(info.ssi_signo));
      }
      continue;
    }
    came = true;
    came_at = now;
    // The action may take long, and another signal must be heard meanwhile.
    const int signal = static_cast<int>(info.ssi_signo);
    const bool orderly = signal == SIGTERM || (signal == SIGINT && info.ssi_code != SI_KERNEL);
    acting = std::thread([this, signal, orderly] {
      const std::lock_guard lock(mutex_);
      came_ = signal;
      pass_on_ = orderly ? 0 : signal;
      if (action_) {
        action_(signal);
      }
    });
  }
  if (acting.joinable()) {
    acting.join();
  }
  close(file);
}

SignalWatch::Scope::Scope(SignalWatch& watch, Action action) : watch_(watch) {
  const std::lock_guard lock(watch_.mutex_);
  watch_.action_ = std::move(action);
  if (watch_.came_ != 0) {
    watch_.action_(watch_.came_);
  }
}

SignalWatch::Scope::~Scope() {
  const std::lock_guard lock(watch_.mutex_);
  watch_.action_ = nullptr;
}

}  // namespace holdfast::cli
