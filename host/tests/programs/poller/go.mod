module poller

go 1.22
