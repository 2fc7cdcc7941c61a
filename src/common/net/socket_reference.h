// Refers to a socket that somebody else owns and may close at any time, even on another thread.
#pragma once

#include <fcntl.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include "common/base/file_descriptor.h"

namespace holdfast::net {

// The device and the inode tell whether the descriptor's number still refers to the same socket.
class SocketReference {
 public:
  explicit SocketReference(int descriptor) : descriptor_(descriptor) {
    if (struct stat info{}; fstat(descriptor, &info) == 0) {
      device_ = info.st_dev;
      inode_ = info.st_ino;
    }
  }

  bool IsOpen() const { return IsSameSocket(descriptor_); }

  // Ends the connection, which wakes its owner. Returns false if the owner has closed it.
  bool ShutDown() const {
    if (!IsOpen()) {
      return false;
    }
    // The owner cannot close a copy, so its number stays valid between the check and the call.
    const FileDescriptor copy(fcntl(descriptor_, F_DUPFD_CLOEXEC, 0));
    const int descriptor = copy.ok() ? copy.get() : descriptor_;
    return IsSameSocket(descriptor) && shutdown(descriptor, SHUT_RDWR) == 0;
  }

 private:
  bool IsSameSocket(int descriptor) const {
    struct stat info {};
    return fstat(descriptor, &info) == 0 && info.st_dev == device_ && info.st_ino == inode_;
  }

  int descriptor_;
  dev_t device_ = 0;
  ino_t inode_ = 0;
};

}  // namespace holdfast::net
