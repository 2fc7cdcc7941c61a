// The small files of a cluster's machines and administrators: keys, certificates and records.
#pragma once

#include <filesystem>
#include <string>

#include "holdfast/result.h"

namespace holdfast::cluster {

using Path = std::filesystem::path;

// The first function takes an error for absence, and the second does not.
bool Exists(const Path& path);
Result<bool> IsPresent(const Path& path);
// Refuses a file that is far larger than any of these.
Result<std::string> ReadSmallFile(const Path& path);
// Returns an empty string for a file that cannot be read.
std::string ReadOrEmpty(const Path& path);
// Replaces the file atomically and durably, and creates its folders. Only the owner can read it.
Status WritePrivateFile(const Path& path, const std::string& text);
// These pass on the error of `text`. The first writes a file that differs, and the second only one
// that is missing.
Status StoreFile(const Path& path, const Result<std::string>& text);
Status StoreFileOnce(const Path& path, const Result<std::string>& text);
// These are durable when they return. A path that does not exist is removed without an error.
Status RemoveFile(const Path& path);
Status RemoveAll(const Path& path);
Status Move(const Path& from, const Path& to);

}  // namespace holdfast::cluster
