// Maps Redis keys, which may have any bytes, to lock names, which may not. A byte that is not
// allowed at its position is written as %xx. So a key that is a valid name stays as it is, and no
// two keys get the same name.
#pragma once

#include <string>
#include <string_view>

namespace holdfast {

// The result may be longer than a name is allowed to be.
std::string LockNameOfKey(std::string_view key);
// Reverses LockNameOfKey(). A % without two hexadecimal digits after it is kept.
std::string KeyOfLockName(std::string_view name);

}  // namespace holdfast
