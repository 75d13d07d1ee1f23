// SPDX-License-Identifier: Apache-2.0
#include "bench/core/error.hpp"
#include "bench/result/result.hpp"
#include "bench/result/text_file.hpp"
#include "tests/temporary_directory.hpp"

#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <nlohmann/json.hpp>
#include <sys/fsuid.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include <csignal>
#include <functional>

namespace mergewise {
namespace {

namespace fs = std::filesystem;
using ::testing::AllOf;
using ::testing::HasSubstr;

std::size_t files_in(const fs::path& directory) {
  return static_cast<std::size_t>(
      std::distance(fs::directory_iterator(directory), fs::directory_iterator()));
}

std::string failure(const std::function<void()>& action) {
  try {
    action();
  } catch (const BackendError& error) {
    return error.what();
  }
  return "no error";
}

// Root may write anywhere; while this lives, the thread's file access is that of nobody.
class WithoutPrivileges {
 public:
  WithoutPrivileges() {
    if (::geteuid() == 0) ::setfsuid(65534);
  }
  WithoutPrivileges(const WithoutPrivileges&) = delete;
  WithoutPrivileges& operator=(const WithoutPrivileges&) = delete;
  ~WithoutPrivileges() { ::setfsuid(::geteuid()); }
};

// Files cannot grow beyond this size while it lives: what a full disk does, without one.
class FileSizeLimit {
 public:
  explicit FileSizeLimit(rlim_t bytes) {
    ::getrlimit(RLIMIT_FSIZE, &before_);
    handler_ = std::signal(SIGXFSZ, SIG_IGN);
    const rlimit limit{bytes, before_.rlim_max};
    ::setrlimit(RLIMIT_FSIZE, &limit);
  }
  FileSizeLimit(const FileSizeLimit&) = delete;
  FileSizeLimit& operator=(const FileSizeLimit&) = delete;
  ~FileSizeLimit() {
    ::setrlimit(RLIMIT_FSIZE, &before_);
    std::signal(SIGXFSZ, handler_);
  }

 private:
  rlimit before_{};
  void (*handler_)(int) = nullptr;
};

TEST(WriteFile, WritesAllAndLeavesNothingElse) {
  const TemporaryDirectory directory;
  const std::string content(3'000'000, 'x');
  write_file(directory.path() / "result.json", content);
  EXPECT_EQ(read_text(directory.path() / "result.json"), content);
  EXPECT_EQ(files_in(directory.path()), 1U);
}

// The kernel kills a process whose file outgrows the limit, which is in the middle of a write.
void die_while_writing(const fs::path& file) {
  const rlimit no_core{0, 0};
  const rlimit size{1000, 1000};
  ::setrlimit(RLIMIT_CORE, &no_core);
  ::setrlimit(RLIMIT_FSIZE, &size);
  std::signal(SIGXFSZ, SIG_DFL);
  write_file(file, std::string(2000, 'x'));
}

TEST(WriteFileDeathTest, AKilledWriterLeavesNothing) {
  const TemporaryDirectory directory;
  EXPECT_EXIT(die_while_writing(directory.path() / "result.json"), testing::KilledBySignal(SIGXFSZ),
              "");
  EXPECT_EQ(files_in(directory.path()), 0U);
}

TEST(WriteFile, ReplacesWhatWasThere) {
  const TemporaryDirectory directory;
  directory.write("result.json", "a longer text from before");
  write_file(directory.path() / "result.json", "new");
  EXPECT_EQ(read_text(directory.path() / "result.json"), "new");
}

TEST(WriteFile, GivesTheUsualPermissions) {
  const TemporaryDirectory directory;
  const mode_t mask = ::umask(022);
  write_file(directory.path() / "result.json", "{}");
  ::umask(mask);
  struct stat status{};
  ASSERT_EQ(::stat((directory.path() / "result.json").c_str(), &status), 0);
  EXPECT_EQ(status.st_mode & 0777, 0644U);
}

TEST(WriteFile, TakesAPathWithoutADirectory) {
  const TemporaryDirectory directory;
  const fs::path before = fs::current_path();
  fs::current_path(directory.path());
  write_file("result.json", "{}");
  fs::current_path(before);
  EXPECT_EQ(read_text(directory.path() / "result.json"), "{}");
}

TEST(WriteFile, NamesThePathThatIsMissing) {
  const TemporaryDirectory directory;
  const fs::path file = directory.path() / "missing" / "result.json";
  EXPECT_THAT(failure([&] { write_file(file, "{}"); }),
              AllOf(HasSubstr(file.string()), HasSubstr("No such file or directory"),
                    HasSubstr("create the directory")));
}

TEST(WriteFile, NamesThePathBelowAFile) {
  const TemporaryDirectory directory;
  directory.write("file", "");
  EXPECT_THAT(failure([&] { write_file(directory.path() / "file" / "result.json", "{}"); }),
              HasSubstr("Not a directory"));
}

TEST(WriteFile, NamesTheDirectoryThatIsReadOnly) {
  const TemporaryDirectory directory;
  fs::permissions(directory.path(), fs::perms::owner_read | fs::perms::owner_exec |
                                        fs::perms::others_read | fs::perms::others_exec);
  std::string message;
  {
    const WithoutPrivileges nobody;
    message = failure([&] { write_file(directory.path() / "result.json", "{}"); });
  }
  fs::permissions(directory.path(), fs::perms::owner_all);
  EXPECT_THAT(message, AllOf(HasSubstr("result.json"), HasSubstr("Permission denied"),
                             HasSubstr("make the directory writable")));
}

TEST(WriteFile, KeepsTheOldFileWhenTheNewOneDoesNotFit) {
  const TemporaryDirectory directory;
  directory.write("result.json", "old");
  std::string message;
  {
    const FileSizeLimit limit(4096);
    message =
        failure([&] { write_file(directory.path() / "result.json", std::string(10'000, 'x')); });
  }
  EXPECT_THAT(message, AllOf(HasSubstr("result.json"), HasSubstr("free some space")));
  EXPECT_EQ(read_text(directory.path() / "result.json"), "old");
  EXPECT_EQ(files_in(directory.path()), 1U) << "the unfinished file is removed";
}

TEST(WriteFile, KeepsALinkAndWritesWhatItLeadsTo) {
  const TemporaryDirectory directory;
  const fs::path target = directory.write("elsewhere/target.txt", "old");
  const fs::path link = directory.path() / "link.txt";
  fs::create_symlink("elsewhere/target.txt", link);
  write_file(link, "new");
  EXPECT_TRUE(fs::is_symlink(link));
  EXPECT_EQ(read_text(target), "new");
}

TEST(WriteFile, WritesDevicesAndPipesAsTheyAre) {
  const TemporaryDirectory directory;
  const fs::path pipe = directory.path() / "pipe";
  ASSERT_EQ(::mkfifo(pipe.c_str(), 0600), 0);
  const int reader = ::open(pipe.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC);
  ASSERT_GE(reader, 0);
  write_file(pipe, "through");
  std::string read(16, '\0');
  EXPECT_EQ(::read(reader, read.data(), read.size()), 7);
  EXPECT_EQ(read.substr(0, 7), "through");
  ::close(reader);
  EXPECT_TRUE(fs::is_fifo(pipe));
}

TEST(WriteFile, CannotReplaceADirectory) {
  const TemporaryDirectory directory;
  directory.write("result.json/inside", "");
  EXPECT_THAT(failure([&] { write_file(directory.path() / "result.json", "{}"); }),
              HasSubstr("cannot replace"));
  EXPECT_EQ(files_in(directory.path()), 1U);
}

TEST(WriteResult, WritesADocumentThatParses) {
  const TemporaryDirectory directory;
  Result result;
  result.name = "caf\xe9";  // no UTF-8
  write_result(directory.path() / "result.json", result);
  const auto document =
      nlohmann::json::parse(read_text(directory.path() / "result.json").value_or(""));
  EXPECT_EQ(document["schema"], kResultSchema);
  EXPECT_EQ(document["name"], "caf\xef\xbf\xbd");
}

}  // namespace
}  // namespace mergewise
