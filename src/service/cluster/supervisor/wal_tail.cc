#include "service/cluster/supervisor/wal_tail.h"

#include <algorithm>
#include <array>
#include <iterator>
#include <map>
#include <optional>
#include <system_error>

#include <fmt/core.h>

#include "common/base/bytes.h"
#include "common/base/crc32c.h"
#include "common/base/errors.h"
#include "common/base/status_macros.h"
#include "common/storage/posix_file_system.h"

namespace holdfast::cluster {
namespace {

constexpr std::uint64_t kMetadataRecord = 1;
constexpr std::uint64_t kEntryRecord = 2;
constexpr std::uint64_t kStateRecord = 3;
constexpr std::uint64_t kChecksumRecord = 4;
constexpr std::uint64_t kSnapshotRecord = 5;
// Each file begins with these records, which etcd syncs before it gives the file its name.
constexpr std::array kFileHeader{kChecksumRecord, kMetadataRecord};

// A file is named after its sequence number and its first index, each in 16 hexadecimal digits.
constexpr std::size_t kNameBytes = 37;

// A frame is a length, a record, and padding up to a multiple of this size.
constexpr std::size_t kLengthBytes = 8;
// This many bytes hold a frame's length, and the type, checksum and data size of its record.
constexpr std::size_t kMaxFrameHeaderBytes = kLengthBytes + 13;

// The protobuf tags of the first three fields. etcd writes them in order, also if they are zero.
constexpr std::array<std::uint64_t, 3> kNumberTags{0x08, 0x10, 0x18};
constexpr std::uint64_t kDataTag = 0x1a;

std::uint64_t ReadWalField(ByteReader& in, std::uint64_t tag) {
  return in.Varint() == tag ? in.Varint() : in.Fail();
}

std::string EncodeWalFields(const std::array<std::uint64_t, 3>& fields, std::uint64_t last_tag) {
  ByteWriter out;
  for (const std::uint64_t number :
       {kNumberTags[0], fields[0], kNumberTags[1], fields[1], last_tag, fields[2]}) {
    out.PutVarint(number);
  }
  return out.Take();
}

std::uint64_t EncodeFrameLength(std::uint64_t record_size) {
  const std::uint64_t padding = -record_size % kLengthBytes;
  return padding == 0 ? record_size : record_size | ((0x80U | padding) << 56U);
}

struct WalFrame {
  std::size_t size = 0;  // It includes the length and the padding, and may exceed the file.
  std::uint64_t type = 0;
  std::uint64_t checksum = 0;
  std::string_view data;
  bool has_valid_header = false;  // The frame and its record agree on the size.
};

WalFrame ParseWalFrame(std::string_view bytes) {
  ByteReader outer(bytes);
  std::uint64_t length = 0;
  outer.Raw(&length, sizeof(length));
  const std::size_t record_size = length << 8U >> 8U;
  const std::string_view record = outer.rest().substr(0, record_size);
  ByteReader in(record);
  WalFrame frame;
  frame.size = kLengthBytes + record_size + (-record_size % kLengthBytes);
  frame.type = ReadWalField(in, kNumberTags[0]);
  frame.checksum = ReadWalField(in, kNumberTags[1]);
  const std::uint64_t data_size = in.AtEnd() ? 0 : ReadWalField(in, kDataTag);
  frame.data = in.rest();
  frame.has_valid_header = in.ok() && length == EncodeFrameLength(record_size) &&
                           record.size() - frame.data.size() + data_size == record_size;
  return frame;
}

// Returns whether the invalid frame at `offset` is the last one, and was only partly written.
// etcd also takes a wrong length or a lost sector in the middle of the file for a torn write.
bool IsTornFrame(std::string_view file, std::size_t offset) {
  const WalFrame frame = ParseWalFrame(file.substr(offset));
  const std::size_t end = offset + frame.size;
  const std::size_t written = file.find_last_not_of('\0') + 1;
  if (written > end || (!frame.has_valid_header && written > offset + kMaxFrameHeaderBytes)) {
    return false;
  }
  // The file is preallocated, so a sector that was not written reads as zeros.
  for (std::size_t at = offset + kLengthBytes; at < std::min(end, file.size());) {
    const std::size_t next =
        std::min(end, at - (at % storage::kSectorBytes) + storage::kSectorBytes);
    if (file.find_first_not_of('\0', at) >= next) {
      return true;
    }
    at = next;
  }
  return end > file.size();
}

// Raft's log and hard state, as they result from the records of a WAL. No checksum covers the type
// of a record, so each `Add` returns false, and changes nothing, for what Raft cannot have written.
class WalLog {
 public:
  bool AddEntry(std::string_view data) {
    ByteReader in(data);
    const std::uint64_t type = ReadWalField(in, kNumberTags[0]);
    const std::uint64_t term = ReadWalField(in, kNumberTags[1]);
    const std::uint64_t index = ReadWalField(in, kNumberTags[2]);
    // Only a normal entry, of type 0, can be empty.
    if (!in.ok() || (type != 0 && in.AtEnd()) || index <= commit_) {
      return false;
    }
    // The record of a snapshot may also follow its next entry. etcd refuses a gap that remains.
    if (snapshots_.contains(index - 1)) {
      ApplySnapshotsUpTo(index - 1);
    }
    Append(index, term);
    return true;
  }

  bool AddState(std::string_view data) {
    ByteReader in(data);
    const std::uint64_t term = ReadWalField(in, kNumberTags[0]);
    const std::uint64_t vote = ReadWalField(in, kNumberTags[1]);
    const std::uint64_t commit = ReadWalField(in, kNumberTags[2]);
    if (!in.ok() || !in.AtEnd() || term == 0 || term < term_) {
      return false;
    }
    term_ = term;
    vote_ = vote;
    commit_ = commit;
    ApplySnapshotsUpTo(commit_);
    return true;
  }

  bool AddSnapshot(std::string_view data) {
    ByteReader in(data);
    const std::uint64_t index = ReadWalField(in, kNumberTags[0]);
    const std::uint64_t term = ReadWalField(in, kNumberTags[1]);
    if (in.ok() && index > commit_) {
      snapshots_[index] = term;
    }
    return in.ok();
  }

  // Returns the hard state that commits the whole log, or nothing if it is already committed.
  std::optional<std::string> EncodeFinalState() const {
    // etcd ignores a snapshot above the commit index, and would otherwise continue it with the
    // entries that it was about to replace.
    std::uint64_t commit = last_index_;
    for (const auto& [index, term] : snapshots_) {
      commit = Contains(index, term) ? commit : std::min(commit, index - 1);
    }
    if (commit <= commit_) {
      return std::nullopt;
    }
    // The entries of a new term are written before the state that has this term.
    const std::uint64_t term = std::max(term_, terms_.rbegin()->second);
    return EncodeWalFields({term, term == term_ ? vote_ : 0, commit}, kNumberTags[2]);
  }

 private:
  // An entry replaces the one at its index, and all after that.
  void Append(std::uint64_t index, std::uint64_t term) {
    terms_.erase(terms_.lower_bound(index), terms_.end());
    if (terms_.empty() || terms_.rbegin()->second != term) {
      terms_[index] = term;
    }
    last_index_ = index;
  }

  bool Contains(std::uint64_t index, std::uint64_t term) const {
    if (index > last_index_) {
      return false;
    }
    // The entry may be in a file that etcd has purged.
    const auto later = terms_.upper_bound(index);
    return later == terms_.begin() ? term <= later->second : term == std::prev(later)->second;
  }

  // A snapshot from the leader replaces a log that does not contain its last entry.
  void ApplySnapshotsUpTo(std::uint64_t limit) {
    for (auto it = snapshots_.begin(); it != snapshots_.end() && it->first <= limit;
         it = snapshots_.erase(it)) {
      if (!Contains(it->first, it->second)) {
        Append(it->first, it->second);
      }
    }
  }

  std::uint64_t term_ = 0;
  std::uint64_t vote_ = 0;
  std::uint64_t commit_ = 0;
  std::uint64_t last_index_ = 0;
  std::map<std::uint64_t, std::uint64_t> terms_;      // Each term, by its first index.
  std::map<std::uint64_t, std::uint64_t> snapshots_;  // The uncommitted ones' terms, by index.
};

// Reads the files of a WAL from the oldest to the newest. The newest alone is not enough: it has no
// entry just after it was created, and no hard state if etcd has saved none since it started.
class WalReader {
 public:
  struct FileEnd {
    std::size_t offset = 0;  // The valid records end here.
    bool is_damaged = false;
  };

  FileEnd ReadFile(std::string_view file, bool is_newest) {
    std::size_t offset = 0;
    std::size_t count = 0;
    for (; file.find_first_not_of('\0', offset) != std::string_view::npos; ++count) {
      const WalFrame frame = ParseWalFrame(file.substr(offset));
      if (!frame.has_valid_header || frame.size > file.size() - offset || !Add(frame, count)) {
        return {offset, !is_newest || count < kFileHeader.size() || !IsTornFrame(file, offset)};
      }
      offset += frame.size;
    }
    return {offset, count < kFileHeader.size()};
  }

  // Returns the frame to append after the valid records, which is empty if none is needed.
  std::string EncodeCommitFrame() const {
    const std::optional<std::string> state = log_.EncodeFinalState();
    if (!state.has_value()) {
      return {};
    }
    const std::string record =
        EncodeWalFields({kStateRecord, Crc32c(*state, checksum_.value_or(0)), state->size()},
                        kDataTag) +
        *state;
    const std::uint64_t length = EncodeFrameLength(record.size());
    ByteWriter out;
    out.PutRaw(&length, sizeof(length));
    return out.Take() + record + std::string(-record.size() % kLengthBytes, '\0');
  }

 private:
  bool Add(const WalFrame& frame, std::size_t position) {
    // A file's first record repeats the checksum of the files before it, which shows a missing one.
    const std::uint32_t checksum =
        Crc32c(frame.data, checksum_.value_or(static_cast<std::uint32_t>(frame.checksum)));
    if (checksum != frame.checksum) {
      return false;
    }
    const bool is_valid = position < kFileHeader.size()
                              ? frame.type == kFileHeader.at(position)
                              : (frame.type == kEntryRecord && log_.AddEntry(frame.data)) ||
                                    (frame.type == kStateRecord && log_.AddState(frame.data)) ||
                                    (frame.type == kSnapshotRecord && log_.AddSnapshot(frame.data));
    if (is_valid) {
      checksum_ = checksum;
    }
    return is_valid;
  }

  WalLog log_;
  std::optional<std::uint32_t> checksum_;  // It runs over the data of all records of all files.
};

}  // namespace

Status CommitWalTail(const std::filesystem::path& folder, bool accept_damage) {
  storage::PosixFileSystem files;
  HF_ASSIGN_OR_RETURN(std::vector<std::string> names, files.List(folder));
  // etcd ignores other files, such as the preallocated 0.tmp.
  std::erase_if(names, [](const std::string& name) {
    return name.size() != kNameBytes || !name.ends_with(".wal");
  });

  WalReader reader;
  std::size_t kept = 0;  // This many files have valid records, which end at `end` in the last one.
  std::size_t end = 0;
  for (const std::string& name : names) {
    HF_ASSIGN_OR_RETURN(const auto file, files.Open(folder / name, true));
    HF_ASSIGN_OR_RETURN(const std::uint64_t size, file->Size());
    HF_ASSIGN_OR_RETURN(const std::string bytes, file->ReadAt(0, size));
    const WalReader::FileEnd read = reader.ReadFile(bytes, name == names.back());
    if (read.is_damaged && !accept_damage) {
      return CorruptError(fmt::format(
          "etcd's WAL file {} is damaged at byte {}, and acknowledged writes may follow; use "
          "another machine, or pass --accept-damage to drop them",
          name, read.offset));
    }
    if (read.offset > 0) {
      ++kept;
      end = read.offset;
    }
    if (read.is_damaged) {
      break;
    }
  }
  if (kept == 0) {
    // Without any file, etcd would start a new cluster instead of failing.
    return accept_damage ? Status()
                         : CorruptError(
                               "etcd's WAL has no file; use another machine, or pass "
                               "--accept-damage to keep only the node's snapshot");
  }

  for (std::size_t i = kept; i < names.size(); ++i) {
    HF_RETURN_IF_ERROR(files.Remove(folder / names[i]));
  }
  const std::filesystem::path last = folder / names[kept - 1];
  std::error_code error;
  std::filesystem::resize_file(last, end, error);
  if (error) {
    return IoError("cannot truncate " + last.string() + ": " + error.message());
  }
  HF_ASSIGN_OR_RETURN(const auto file, files.Open(last, false));
  return file->WriteAt(end, reader.EncodeCommitFrame());
}

}  // namespace holdfast::cluster
