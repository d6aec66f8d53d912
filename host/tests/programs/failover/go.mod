module failover

go 1.22
