#include "work_thread.h"

#include <utility>

#include "check.h"
#include "system.h"

namespace pacioli {

WorkQueue::~WorkQueue() {
  while (take() != nullptr) {
  }
}

void WorkQueue::push(std::unique_ptr<Work> work) {
  Work* added = work.release();
  CHECK(added->next_ == nullptr);
  if (first_ == nullptr) {
    first_ = added;
  } else {
    last_->next_ = added;
  }
  last_ = added;
}

std::unique_ptr<Work> WorkQueue::take() {
  Work* taken = first_;
  if (taken == nullptr) return nullptr;
  first_ = std::exchange(taken->next_, nullptr);
  return std::unique_ptr<Work>(taken);
}

std::unique_ptr<WorkThread> WorkThread::start(Notify notify, void* context) {
  std::unique_ptr<WorkThread> started(new WorkThread(notify, context));
  const auto body = [](void* thread) -> void* {
    static_cast<WorkThread*>(thread)->loop();
    return nullptr;
  };
  if (thread_start(&started->thread_, body, started.get())) return started;
  started->ending_ = true;  // There is no thread to join.
  return nullptr;
}

WorkThread::~WorkThread() {
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (ending_) return;
    ending_ = true;
  }
  changed_.notify_one();
  CHECK(pthread_join(thread_, nullptr) == 0);
}

void WorkThread::submit(std::unique_ptr<Work> work) {
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    waiting_.push(std::move(work));
  }
  changed_.notify_one();
}

std::unique_ptr<Work> WorkThread::take_done() {
  const std::lock_guard<std::mutex> lock(mutex_);
  return done_.take();
}

void WorkThread::loop() {
  std::unique_lock<std::mutex> lock(mutex_);
  for (;;) {
    while (!ending_ && waiting_.empty()) {
#if defined(__GLIBCXX__)
      // Compiled by GCC 12, `changed_.wait` would need a newer libstdc++ than RHEL 9 has.
      CHECK(pthread_cond_wait(changed_.native_handle(), mutex_.native_handle()) == 0);
#else
      changed_.wait(lock);
#endif
    }
    if (ending_) return;
    std::unique_ptr<Work> work = waiting_.take();
    lock.unlock();
    work->run();
    lock.lock();
    const bool first = done_.empty();
    done_.push(std::move(work));
    if (!first || ending_) continue;
    lock.unlock();
    notify_(context_);
    lock.lock();
  }
}

}  // namespace pacioli
