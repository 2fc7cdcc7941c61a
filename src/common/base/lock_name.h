// A key of Redis is any bytes, the name of a lock is not. What a name may not have at its place is
// written %xx, so a key that is a name stays as it is, and no two keys have one name.
#pragma once

#include <string>
#include <string_view>

namespace holdfast {

// May be longer than a name may be.
std::string LockNameOfKey(std::string_view key);
// Also decodes a part of a URL. A % without two hexadecimal digits stays.
std::string KeyOfLockName(std::string_view name);

}  // namespace holdfast
