/* Numbers the forks of a process and its descendants by appending to the file $FORKS. A fork fails if the file
   $FORKS-fail-NUMBER exists, and its child is killed if $FORKS-kill-NUMBER does. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static int is_planned(const char *fault, long number) {
    char path[4096];
    snprintf(path, sizeof path, "%s-%s-%ld", getenv("FORKS"), fault, number);
    return access(path, F_OK) == 0;
}

pid_t fork(void) {
    int counter = open(getenv("FORKS"), O_WRONLY | O_APPEND | O_CREAT, 0600);
    long number = write(counter, "\n", 1) == 1 ? (long)lseek(counter, 0, SEEK_CUR) : 0;
    close(counter);
    if (is_planned("fail", number)) {
        errno = EAGAIN;
        return -1;
    }
    int is_killed = is_planned("kill", number);
    pid_t child = ((pid_t(*)(void))dlsym(RTLD_NEXT, "fork"))();
    if (child == 0 && is_killed) {
        raise(SIGKILL);
    }
    return child;
}
