module glomers/client

go 1.21
