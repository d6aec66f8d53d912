module startup

go 1.22
