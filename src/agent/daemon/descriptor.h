// A file descriptor that is closed with its owner.
#pragma once

#include <cerrno>
#include <string>
#include <system_error>
#include <utility>

#include <unistd.h>

#include "holdfast/result.h"

namespace holdfast::agent_host {

class Descriptor {
 public:
  Descriptor() = default;
  explicit Descriptor(int number) : number_(number) {}
  ~Descriptor() {
    if (number_ >= 0) {
      close(number_);
    }
  }
  Descriptor(Descriptor&& other) noexcept : number_(other.Release()) {}
  Descriptor& operator=(Descriptor&& other) noexcept {
    std::swap(number_, other.number_);
    return *this;
  }
  Descriptor(const Descriptor&) = delete;
  Descriptor& operator=(const Descriptor&) = delete;

  bool ok() const { return number_ >= 0; }
  int get() const { return number_; }
  int Release() { return std::exchange(number_, -1); }

 private:
  int number_ = -1;
};

// Of the system call that has just failed.
inline Error Cannot(const std::string& what) {
  const int error = errno;
  return {error == EACCES || error == EPERM ? ErrorCode::kPermissionDenied : ErrorCode::kIo,
          "cannot " + what + ": " + std::generic_category().message(error),
          {},
          {}};
}

}  // namespace holdfast::agent_host
