module covered

go 1.21
