// A file descriptor that is closed together with its owner.
#pragma once

#include <utility>

#include <unistd.h>

namespace holdfast {

class FileDescriptor {
 public:
  FileDescriptor() = default;
  // Takes ownership. A negative number, as a failed system call returns it, gives an empty one.
  explicit FileDescriptor(int number) : number_(number) {}
  ~FileDescriptor() { Close(); }
  FileDescriptor(FileDescriptor&& other) noexcept : number_(other.Release()) {}
  FileDescriptor& operator=(FileDescriptor&& other) noexcept {
    if (this != &other) {
      Close();
      number_ = other.Release();
    }
    return *this;
  }
  FileDescriptor(const FileDescriptor&) = delete;
  FileDescriptor& operator=(const FileDescriptor&) = delete;

  bool ok() const { return number_ >= 0; }
  int get() const { return number_; }
  // Gives up ownership: the caller must close the descriptor.
  int Release() { return std::exchange(number_, -1); }
  void Close() {
    if (ok()) {
      close(Release());
    }
  }

 private:
  int number_ = -1;
};

}  // namespace holdfast
